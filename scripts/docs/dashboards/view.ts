/** What the page draws: a dashboard with the results of its queries. Times are Unix milliseconds. */
import type { Dashboard } from '../../../test/support/dashboards.js';

export interface Series {
  readonly name: string;
  readonly times: readonly number[];
  readonly values: readonly number[];
}

export interface View {
  readonly dashboard: Dashboard;
  readonly from: number;
  readonly to: number;
  readonly stepMs: number;
  /** The label and the selected option of each variable. */
  readonly variables: readonly (readonly [label: string, text: string])[];
  /** The series of each panel, in the order of the dashboard's panels. */
  readonly series: readonly (readonly Series[])[];
  readonly annotations: readonly Series[];
}

/** The globals that the page defines. */
export interface PageGlobals {
  /** Draws the view. Resolves with the panels that are empty, and the titles and legends that do not fit. */
  drawView(view: View): Promise<string[]>;
}
