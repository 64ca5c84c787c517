/**
 * The part of Grafana's dashboard schema that our dashboards use. Each field was checked against the types of
 * @grafana/schema 12.0.0 (the image in compose.yml) and 13.2.3, including all required fields. Grafana may silently
 * ignore an unknown field, so look a field up before adding it here.
 *
 *     'text' | 'number' | 'boolean' | 'threshold'   a value          ['a', 'b']   one of these
 *     { name: shape, 'name?': shape }               an object        [[shape]]    a list
 */

type Shape = 'text' | 'number' | 'boolean' | 'threshold' | readonly string[] | readonly [readonly [Shape]] | Fields;
interface Fields {
  readonly [name: string]: Shape;
}

const REFERENCE: Fields = { type: ['prometheus'], uid: ['${' + 'datasource}'] };
const gridPos: Fields = { x: 'number', y: 'number', w: 'number', h: 'number' };
const steps: Shape = [[{ color: ['blue', 'green', 'orange', 'red'], value: 'threshold' }]];
const MAPPED_TEXT: Fields = { text: 'text', color: ['blue', 'green', 'red', 'yellow'], index: 'number' };
const MAPPING: Fields = { type: ['value'], options: { '*': MAPPED_TEXT } };
const TARGET: Fields = {
  refId: 'text',
  expr: 'text',
  legendFormat: 'text',
  'instant?': 'boolean',
  'range?': 'boolean',
};
const DEFAULTS: Fields = {
  unit: 'text',
  thresholds: { mode: ['absolute'], steps },
  'min?': 'number',
  'max?': 'number',
  'decimals?': 'number',
  'noValue?': 'text',
  'mappings?': [[MAPPING]],
};
const LINES: Fields = {
  fillOpacity: 'number',
  lineWidth: 'number',
  showPoints: ['never', 'auto', 'always'],
  'stacking?': { mode: ['none', 'normal', 'percent'], group: 'text' },
  thresholdsStyle: { mode: ['off', 'line', 'dashed', 'area'] },
};
const legend: Fields = {
  showLegend: 'boolean',
  displayMode: ['list', 'table', 'hidden'],
  placement: ['bottom', 'right'],
  calcs: [[['mean', 'max', 'min', 'lastNotNull']]],
};
const tooltip: Fields = { mode: ['single', 'multi', 'none'], sort: ['asc', 'desc', 'none'] };
const STAT: Fields = {
  reduceOptions: { calcs: [[['lastNotNull']]] },
  textMode: ['auto', 'value', 'value_and_name', 'name', 'none'],
  colorMode: ['value', 'background', 'background_solid', 'none'],
  graphMode: ['none', 'line', 'area'],
  justifyMode: ['auto', 'center'],
  orientation: ['auto', 'vertical', 'horizontal'],
  percentChangeColorMode: ['standard', 'inverted', 'same_as_value'],
  showPercentChange: 'boolean',
  wideLayout: 'boolean',
};
const TIMELINE: Fields = {
  mergeValues: 'boolean',
  showValue: ['auto', 'never', 'always'],
  rowHeight: 'number',
  legend,
  tooltip,
};

function panel(type: string, options: Fields, custom: Fields): Fields {
  return {
    id: 'number',
    type: [type],
    title: 'text',
    description: 'text',
    gridPos,
    datasource: REFERENCE,
    options,
    fieldConfig: { defaults: { ...DEFAULTS, ...custom }, overrides: [[{}]] },
    targets: [[TARGET]],
  };
}

const PANELS: Readonly<Record<string, Fields>> = {
  row: { id: 'number', type: ['row'], title: 'text', collapsed: 'boolean', gridPos, panels: [[{}]] },
  stat: panel('stat', STAT, {}),
  timeseries: panel('timeseries', { legend, tooltip }, { custom: LINES }),
  'state-timeline': panel('state-timeline', TIMELINE, {}),
};

const VARIABLE: Fields = {
  name: 'text',
  label: 'text',
  type: ['datasource', 'query'],
  query: 'text',
  'datasource?': REFERENCE,
  'refresh?': 'number',
  'sort?': 'number',
  'multi?': 'boolean',
  'includeAll?': 'boolean',
  'allValue?': 'text',
  'current?': { text: 'text', value: 'text' },
};
const DASHBOARD: Fields = {
  uid: 'text',
  title: 'text',
  description: 'text',
  tags: [['text']],
  schemaVersion: 'number',
  editable: 'boolean',
  graphTooltip: 'number',
  refresh: 'text',
  time: { from: 'text', to: 'text' },
  timezone: ['browser', 'utc', ''],
  links: [
    [
      {
        type: ['dashboards', 'link'],
        title: 'text',
        tags: [['text']],
        icon: 'text',
        tooltip: 'text',
        asDropdown: 'boolean',
        keepTime: 'boolean',
        includeVars: 'boolean',
        targetBlank: 'boolean',
      },
    ],
  ],
  templating: { list: [[VARIABLE]] },
};

/** Returns the schema violations in a dashboard's JSON, each with its path. */
export function findViolations(json: object): string[] {
  const { panels: found, ...rest } = json as { readonly panels: readonly { readonly type: string }[] };
  const ofPanels = found.flatMap((each, at) => {
    const shape = PANELS[each.type];
    return shape === undefined ? [`panels ${at}: type ${each.type}`] : validate(each, shape, `panels ${at}`);
  });
  return [...validate(rest, DASHBOARD, ''), ...ofPanels];
}

function validate(value: unknown, shape: Shape, path: string): string[] {
  if (typeof shape === 'string')
    return isOf(value, shape) ? [] : [`${path}: ${JSON.stringify(value)} is not a ${shape}`];
  if (Array.isArray(shape)) {
    const inner: unknown = shape[0];
    if (typeof inner === 'string') {
      return shape.includes(value) ? [] : [`${path}: ${JSON.stringify(value)} is not one of ${shape.join(', ')}`];
    }
    if (!Array.isArray(value)) return [`${path}: not a list`];
    return value.flatMap((each, at) => validate(each, (inner as readonly [Shape])[0], `${path} ${at}`));
  }
  if (typeof value !== 'object' || value === null) return [`${path}: not an object`];
  const fields = shape as Fields;
  const required = Object.keys(fields).filter(name => !name.endsWith('?') && name !== '*' && !(name in value));
  const each = Object.entries(value).flatMap(([name, inner]) => {
    const known = fields[name] ?? fields[`${name}?`] ?? fields['*'];
    return known === undefined ? [`${path} ${name}: not in the schema`] : validate(inner, known, `${path} ${name}`);
  });
  return [...required.map(name => `${path} ${name}: missing`), ...each];
}

function isOf(value: unknown, kind: 'text' | 'number' | 'boolean' | 'threshold'): boolean {
  if (kind === 'threshold') return value === null || typeof value === 'number';
  return typeof value === (kind === 'text' ? 'string' : kind);
}
