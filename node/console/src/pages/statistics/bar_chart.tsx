// Bar charts of one series, or of several stacked ones.
import { BarChart as Bars } from 'echarts/charts';
import { GridComponent, LegendComponent, TooltipComponent } from 'echarts/components';
import { init, use } from 'echarts/core';
import { SVGRenderer } from 'echarts/renderers';
import { useEffect, useRef } from 'react';

use([Bars, GridComponent, LegendComponent, TooltipComponent, SVGRenderer]);

const ROW_HEIGHT = 28;

interface Props {
  label: string;
  /** Leaves room for long names, and grows with their number. */
  horizontal?: boolean;
  /** Writes each value above its bar instead of on an axis, so that a zero differs from a gap. */
  format?: (value: number) => string;
}

interface Series {
  name?: string;
  color: string;
  /** One value for each name. `null` leaves a gap. */
  data: (number | null)[];
}

export function BarChart({ bars, ...chart }: Props & { bars: [name: string, value: number][] }) {
  return <StackedChart {...chart} names={bars.map(([name]) => name)} series={[{ color: '#0b6a86', data: bars.map(([, value]) => value) }]} />;
}

export function StackedChart({ label, names, series, horizontal = false, format }: Props & { names: string[]; series: Series[] }) {
  const element = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const chart = init(element.current, null, { renderer: 'svg' });
    const categories = { type: 'category', data: names, inverse: horizontal, axisLabel: { width: 150, overflow: 'truncate' } };
    const values = { type: 'value', show: !format, minInterval: 1, axisLabel: { hideOverlap: true } };
    const written = format && {
      label: { show: true, position: 'top', formatter: ({ value }: { value: number }) => format(value) },
      labelLayout: { hideOverlap: true },
    };
    const hasLegend = series.length > 1;
    chart.setOption({
      animation: false,
      legend: { show: hasLegend, top: 0 },
      grid: { left: 8, right: 8, top: hasLegend ? 40 : 24, bottom: 8 },
      // The HTML tooltip has inline styles, which the content security policy forbids.
      tooltip: { show: !format, trigger: 'axis', renderMode: 'richText', confine: true },
      xAxis: horizontal ? values : categories,
      yAxis: horizontal ? categories : values,
      series: series.map(it => ({ ...it, ...written, type: 'bar', stack: 'all', barMaxWidth: 48 })),
    });
    const observer = new ResizeObserver(() => chart.resize());
    observer.observe(element.current!);
    return () => {
      observer.disconnect();
      chart.dispose();
    };
  }, [names, series, horizontal, format]);
  const minHeight = horizontal ? names.length * ROW_HEIGHT : undefined;
  return <div ref={element} className="chart" style={{ minHeight }} role="img" aria-label={label} />;
}
