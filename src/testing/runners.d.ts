/**
 * The parts of vitest's and Playwright's types that this folder uses. Neither package is installed with kvorum. In a
 * user's project, the published declarations refer to the real ones.
 */
declare module 'vitest' {
  type Use<Value> = (value: Value) => Promise<void>;
  type Context<Extra> = Extra & {
    readonly task: { readonly name: string; readonly result?: { readonly state: string } };
    skip(note: string): never;
    onTestFailed(hook: () => void): void;
    onTestFinished(hook: () => void): void;
  };
  type Fixture<Extra, Value> = (context: Context<Extra>, use: Use<Value>) => Promise<void>;
  export interface TestAPI<Extra = object> {
    extend<More extends object>(
      fixtures: {
        [Name in keyof More]:
          | Fixture<Extra & More, More[Name]>
          | [Fixture<Extra & More, More[Name]>, { scope?: 'worker'; auto?: boolean }];
      },
    ): TestAPI<Extra & More>;
  }
  export const test: TestAPI;
  export const vi: { setConfig(config: object): void };
  export function beforeEach(hook: () => void, timeoutMs: number): void;
}

declare module '@playwright/test' {
  export interface PlaywrightTestArgs {
    readonly page: unknown;
  }
  export interface PlaywrightTestOptions {
    readonly baseURL: string | undefined;
  }
  export interface PlaywrightWorkerArgs {
    readonly browser: unknown;
  }
  export interface PlaywrightWorkerOptions {
    readonly browserName: string;
  }
  export interface TestInfo {
    readonly titlePath: readonly string[];
    status: string | undefined;
    expectedStatus: string;
    readonly errors: unknown[];
    readonly annotations: { type: string; description: string }[];
    readonly timeout: number;
    setTimeout(ms: number): void;
    skip(condition: boolean, description: string | undefined): void;
  }
  type Use<Value> = (value: Value) => Promise<void>;
  type Fixture<Args, Value> = (args: Args, use: Use<Value>, info: TestInfo) => Promise<void>;
  type WithOptions<Fn> = Fn | [Fn, { scope?: 'worker'; auto?: boolean | 'all-hooks-included'; timeout?: number }];
  export interface TestType<TestArgs, WorkerArgs> {
    extend<Test extends object, Worker extends object>(
      fixtures: {
        [Name in keyof Test]: WithOptions<Fixture<TestArgs & WorkerArgs & Test & Worker, Test[Name]>>;
      } & {
        [Name in keyof Worker]: WithOptions<Fixture<WorkerArgs & Worker, Worker[Name]>>;
      },
    ): TestType<TestArgs & Test, WorkerArgs & Worker>;
  }
  export const test: TestType<
    PlaywrightTestArgs & PlaywrightTestOptions,
    PlaywrightWorkerArgs & PlaywrightWorkerOptions
  >;
}
