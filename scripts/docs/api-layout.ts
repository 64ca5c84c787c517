/** Orders the declarations of a page of the API reference for a reader, and gives the page a table of contents. */

/** The declarations that each page begins with, by its title. The others follow in alphabetical order. */
const MAIN_DECLARATIONS: Readonly<Record<string, readonly string[]>> = {
  kvorum: ['startCluster()', 'Cluster', 'ClusterMember', 'TestMember', 'ClusterOptions'],
  'kvorum/client': ['connect()', 'EtcdClient', 'ConnectOptions'],
  'kvorum/jest-preset': ['default', 'setupFilesAfterEnv'],
  'kvorum/kubernetes': ['startKubernetes()', 'Kubernetes', 'KubernetesOptions'],
  'kvorum/simulator': ['simulate()', 'SimulateOptions', 'World', 'WorldCluster', 'WorldMember'],
  'kvorum/testing': ['useCluster()', 'FixtureOptions', 'ClusterFixtures'],
  'kvorum/testing/jest-environment': ['default()'],
  'kvorum/testing/playwright': ['test', 'createTest()'],
  'kvorum/testing/vitest': ['test', 'createTest()'],
};

const DECLARATION = /^(?=<a id="[^"]+"><\/a>\n\n### )/m;
const HEADING = /^<a id="([^"]+)"><\/a>\n\n#{3,4} (.+)$/gm;
const METHOD_LINK = /\[\w+\(\)\]\([^)]+\)/g;

interface Declaration {
  readonly name: string;
  readonly text: string;
  readonly link: string;
  /** Links to its own and its inherited methods, as far as users call them. */
  readonly methods: readonly string[];
}

/** Returns the rearranged page. Throws if the page lacks one of its main declarations. */
export function arrangePage(page: string): string {
  if (!DECLARATION.test(page)) return page;
  const [introduction = '', ...texts] = page.replace(/^## .+\n\n/gm, '').split(DECLARATION);
  const title = /^# (.+)/.exec(introduction)![1]!;
  const all = texts.map(parseDeclaration).sort((left, right) => left.name.localeCompare(right.name, 'en'));
  const main = (MAIN_DECLARATIONS[title] ?? []).map(name => {
    const found = all.find(declaration => declaration.name === name);
    if (found === undefined) throw new Error(`${title} does not export ${name}; correct MAIN_DECLARATIONS`);
    return found;
  });
  const others = all.filter(declaration => !main.includes(declaration));
  const isError = ({ name }: Declaration): boolean => /Error(Code)?$|^GrpcCode$/.test(name) && name !== 'InjectedError';
  const hasMethods = ({ methods }: Declaration): boolean => methods.length > 0;
  const sections = Object.entries({
    'Main API': main,
    'Other objects': others.filter(each => !isError(each) && hasMethods(each)),
    Errors: others.filter(isError),
    'Options, results and other types': others.filter(each => !isError(each) && !hasMethods(each)),
  }).filter(([, declarations]) => declarations.length > 0);
  const contents = sections.flatMap(([heading, declarations]) =>
    listSection(heading, declarations.filter(isFirstOfName)),
  );
  const bodies = sections.flatMap(([heading, declarations]) => [
    `## ${heading}`,
    ...declarations.map(({ text }) => text),
  ]);
  return `${[introduction.trim(), '## Contents', contents.join('\n'), ...bodies].join('\n\n')}\n`;
}

function parseDeclaration(text: string): Declaration {
  const headings = [...text.matchAll(HEADING)].map(([, id, name]) => ({ name: name!, link: `[${name}](#${id})` }));
  const [own, ...members] = headings;
  const inherited = /^\*\*Inherited:.+/m.exec(text)?.[0].match(METHOD_LINK) ?? [];
  const links = [...members.filter(({ name }) => /^\w+\(\)$/.test(name)).map(({ link }) => link), ...inherited];
  const methods = links.filter(link => !link.startsWith('[toJSON()]'));
  return { ...own!, text: text.trim(), methods };
}

/** A constant and its type can have the same name. */
function isFirstOfName({ name }: Declaration, at: number, all: readonly Declaration[]): boolean {
  return all[at - 1]?.name !== name;
}

/** Returns the lines of a section in the table of contents. */
function listSection(heading: string, declarations: readonly Declaration[]): string[] {
  if (declarations.every(({ methods }) => methods.length === 0))
    return [`- **${heading}:** ${declarations.map(({ link }) => link).join(', ')}`];
  const toItem = ({ link, methods }: Declaration) =>
    `  - ${link}${methods.length === 0 ? '' : `: ${methods.join(', ')}`}`;
  return [`- **${heading}**`, ...declarations.map(toItem)];
}
