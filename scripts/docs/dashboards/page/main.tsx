/** Lays out a dashboard on Grafana's grid, in Grafana's panel frames. */
import { createTheme, ThemeContext } from '@grafana/data';
import { GlobalStyles, InlineField, Input, PanelChrome, Stack, Text } from '@grafana/ui';
import { flushSync } from 'react-dom';
import { createRoot } from 'react-dom/client';
import 'uplot/dist/uPlot.min.css';
import type { PageGlobals, View } from '../view.js';
import { PanelContent } from './panels.js';

declare const GRAFANA_VERSION: string;

/** Grafana's grid, in pixels. */
const GRID = { columns: 24, rowHeight: 38, gap: 8, margin: 16 };

function Dashboard({ view }: { readonly view: View }) {
  const { title, panels } = view.dashboard;
  const columnWidth = (window.innerWidth - 2 * GRID.margin + GRID.gap) / GRID.columns;
  const rows = Math.max(...panels.map(({ gridPos }) => gridPos.y + gridPos.h));
  return (
    <div style={{ padding: GRID.margin }}>
      <Stack alignItems="baseline" gap={2}>
        <Text variant="h4">{title ?? ''}</Text>
        {view.variables.map(([label, text]) => (
          <InlineField key={label} label={label}>
            <Input value={text} width={9} readOnly />
          </InlineField>
        ))}
        <Text color="secondary" variant="bodySmall">
          Dashed lines: {view.annotations.map(({ name }) => name).join(', ')}. Drawn with @grafana/ui {GRAFANA_VERSION},
          without a Grafana server.
        </Text>
      </Stack>
      <div style={{ position: 'relative', height: rows * GRID.rowHeight }}>
        {panels.map((panel, at) => {
          const { x, y, w, h } = panel.gridPos;
          const size = { width: Math.floor(w * columnWidth - GRID.gap), height: h * GRID.rowHeight - GRID.gap };
          return (
            <div
              key={panel.id}
              data-title={panel.title}
              style={{ position: 'absolute', left: Math.round(x * columnWidth), top: y * GRID.rowHeight, ...size }}
            >
              {panel.type === 'row' ? (
                <h5 style={{ paddingTop: 6 }}>{panel.title}</h5>
              ) : (
                <PanelChrome
                  {...size}
                  title={panel.title}
                  description={panel.description}
                  padding={panel.type === 'stat' ? 'none' : 'md'}
                  menu={<div />}
                >
                  {(width: number, height: number) => (
                    <PanelContent
                      view={view}
                      panel={panel}
                      series={view.series[at] ?? []}
                      width={width}
                      height={height}
                    />
                  )}
                </PanelChrome>
              )}
            </div>
          );
        })}
      </div>
    </div>
  );
}

function findProblems({ dashboard, series, annotations }: View): string[] {
  const problems = annotations.length === 0 ? ['no election is annotated'] : [];
  document.querySelectorAll<HTMLElement>('[data-title]').forEach((frame, at) => {
    const { title, type } = dashboard.panels[at] ?? {};
    if (type === 'row') return;
    if (!series[at]?.some(({ values }) => values.some(Number.isFinite))) problems.push(`${title} is empty`);
    const heading = frame.querySelector('h2');
    if (heading === null || heading.scrollWidth > heading.clientWidth) problems.push(`the title ${title} is cut off`);
    if (type !== 'timeseries') return;
    const { bottom, right } = frame.getBoundingClientRect();
    const entries = [...frame.querySelectorAll('li')].map(entry => entry.getBoundingClientRect());
    const visible = entries.filter(entry => entry.bottom <= bottom && entry.right <= right);
    if (visible.length !== series[at]?.length) problems.push(`the legend of ${title} does not fit`);
  });
  return problems;
}

const nextFrame = () => new Promise(resolve => requestAnimationFrame(resolve));

const globals: PageGlobals = {
  async drawView(view) {
    const root = createRoot(document.getElementById('root') as HTMLElement);
    const show = (content?: React.ReactNode) =>
      flushSync(() =>
        root.render(
          <ThemeContext.Provider value={theme}>
            <GlobalStyles />
            {/* Grafana's page scrolls inside the window, which would cut off the screenshot. */}
            <style>
              {
                'html, body { margin: 0; height: auto !important; position: static !important; overflow: visible !important }'
              }
            </style>
            {content}
          </ThemeContext.Provider>,
        ),
      );
    const theme = createTheme({ colors: { mode: 'dark' } });
    // The panels measure their texts once, so the fonts are loaded first.
    show();
    await Promise.all(['400 14px Inter', '500 14px Inter'].map(font => document.fonts.load(font)));
    show(<Dashboard view={view} />);
    // A plot is sized after its legend, and icons are fetched: wait until the page has stopped changing.
    for (let html = ''; html !== document.body.innerHTML; ) {
      html = document.body.innerHTML;
      for (let frame = 0; frame < 30; frame++) await nextFrame();
    }
    return findProblems(view);
  },
};
Object.assign(window, globals);
