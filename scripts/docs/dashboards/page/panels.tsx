/**
 * The contents of the panels. Grafana's libraries compute and draw the tiles and the time series. They have no state
 * timeline and no annotation markers, so those two are drawn here, in the colors that Grafana computes.
 */
import {
  applyNullInsertThreshold,
  type DataFrame,
  dateTime,
  type Field,
  type FieldConfigSource,
  FieldType,
  type GrafanaTheme2,
  getDisplayProcessor,
  getFieldDisplayValues,
} from '@grafana/data';
import { BigValue, TimeSeries, type UPlotConfigBuilder, useTheme2 } from '@grafana/ui';
import type { Panel } from '../../../../test/support/dashboards.js';
import type { Series, View } from '../view.js';

interface PanelProps {
  readonly view: View;
  readonly panel: Panel;
  readonly series: readonly Series[];
  readonly width: number;
  readonly height: number;
}

const TIME_ZONE = 'utc';
/** The defaults that Grafana's time series plugin adds to a panel's configuration. */
const GRAPH_DEFAULTS = { drawStyle: 'line', lineInterpolation: 'linear', axisPlacement: 'auto', gradientMode: 'none' };
const TIMELINE_LABEL_WIDTH = 32;

/** Grafana replaces the first threshold, which is null in JSON, when it loads a dashboard. */
function loadFieldConfig({ fieldConfig }: Panel): FieldConfigSource {
  const config = structuredClone(fieldConfig) as FieldConfigSource;
  const base = config.defaults.thresholds?.steps[0];
  if (base !== undefined) base.value = Number.NEGATIVE_INFINITY;
  return config;
}

function toFrames({ view, panel, series }: PanelProps, theme: GrafanaTheme2): DataFrame[] {
  const { defaults } = loadFieldConfig(panel);
  return series.map(({ name, times, values }, index) => {
    const fields: Field[] = [
      { name: 'Time', type: FieldType.time, config: { interval: view.stepMs, custom: {} }, values: [...times] },
      {
        name: 'Value',
        type: FieldType.number,
        config: { ...defaults, displayNameFromDS: name, custom: { ...GRAPH_DEFAULTS, ...defaults.custom } },
        values: values.map(value => (panel.type === 'timeseries' && Number.isNaN(value) ? null : value)),
        state: { seriesIndex: index, displayName: name, origin: { frameIndex: index, fieldIndex: 1 } },
      },
    ];
    for (const field of fields) field.display = getDisplayProcessor({ field, theme, timeZone: TIME_ZONE });
    return { fields, length: times.length };
  });
}

function Tile(props: PanelProps) {
  const { panel, width, height } = props;
  const theme = useTheme2();
  const values = getFieldDisplayValues({
    data: toFrames(props, theme),
    reduceOptions: panel.options.reduceOptions,
    fieldConfig: loadFieldConfig(panel),
    replaceVariables: text => text,
    theme,
  });
  return (
    <div style={{ display: 'flex' }}>
      {values.map(({ name, display }) => (
        <BigValue
          key={name}
          {...panel.options}
          value={display}
          count={values.length}
          width={width / values.length}
          height={height}
          theme={theme}
        />
      ))}
    </div>
  );
}

const annotationColor = ({ dashboard }: View, theme: GrafanaTheme2): string =>
  theme.visualization.getColorByName(dashboard.annotations?.list?.[0]?.iconColor ?? '');

const annotationTimes = ({ annotations }: View): number[] => annotations.flatMap(({ times }) => times);

function Chart(props: PanelProps) {
  const { view, panel, width, height } = props;
  const theme = useTheme2();
  const range = { from: dateTime(view.from), to: dateTime(view.to) };
  const annotate = (config: UPlotConfigBuilder) => {
    config.addHook('draw', plot => {
      const { ctx, bbox } = plot;
      ctx.save();
      ctx.strokeStyle = annotationColor(view, theme);
      ctx.lineWidth = 2;
      ctx.setLineDash([5, 5]);
      ctx.beginPath();
      for (const x of annotationTimes(view).map(time => plot.valToPos(time, 'x', true))) {
        ctx.moveTo(x, bbox.top);
        ctx.lineTo(x, bbox.top + bbox.height);
      }
      ctx.stroke();
      ctx.restore();
    });
    return null;
  };
  return (
    <TimeSeries
      frames={toFrames(props, theme).map(frame => applyNullInsertThreshold({ frame }))}
      structureRev={1}
      timeRange={{ ...range, raw: range }}
      timeZone={TIME_ZONE}
      legend={panel.options.legend}
      options={panel.options}
      width={width}
      height={height}
    >
      {annotate}
    </TimeSeries>
  );
}

function Timeline(props: PanelProps) {
  const { view, panel, series, width, height } = props;
  const theme = useTheme2();
  const frames = toFrames(props, theme);
  const rowHeight = height / series.length;
  const toX = (time: number) =>
    TIMELINE_LABEL_WIDTH + ((time - view.from) / (view.to - view.from)) * (width - TIMELINE_LABEL_WIDTH);
  return (
    <svg width={width} height={height} fontSize={12} fill={theme.colors.text.primary} dominantBaseline="middle">
      <title>{panel.title}</title>
      {series.map(({ name, times, values }, row) => {
        const starts = times.flatMap((time, at) =>
          values[at] === values[at - 1] ? [] : [{ time, value: values[at] }],
        );
        const barHeight = rowHeight * panel.options.rowHeight;
        return (
          <g key={name} transform={`translate(0, ${row * rowHeight + (rowHeight - barHeight) / 2})`}>
            <text y={barHeight / 2}>{name}</text>
            {starts.map(({ time, value }, at) => {
              const shown = frames[row]?.fields[1]?.display?.(value);
              const barWidth = toX(starts[at + 1]?.time ?? view.to) - toX(time);
              return (
                <g key={time} transform={`translate(${toX(time)}, 0)`}>
                  <rect width={barWidth} height={barHeight} fill={shown?.color} opacity={0.7} />
                  {barWidth > 60 && (
                    <text x={6} y={barHeight / 2}>
                      {shown?.text}
                    </text>
                  )}
                </g>
              );
            })}
          </g>
        );
      })}
      {annotationTimes(view).map(time => (
        <path
          key={time}
          d={`M${toX(time)} 0V${height}`}
          stroke={annotationColor(view, theme)}
          strokeWidth={2}
          strokeDasharray="5"
        />
      ))}
    </svg>
  );
}

export function PanelContent(props: PanelProps) {
  if (props.panel.type === 'stat') return <Tile {...props} />;
  return props.panel.type === 'timeseries' ? <Chart {...props} /> : <Timeline {...props} />;
}
