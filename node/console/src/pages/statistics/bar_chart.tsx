// A bar chart of one series.
import { BarChart as Bars } from 'echarts/charts';
import { GridComponent, TooltipComponent } from 'echarts/components';
import { init, use } from 'echarts/core';
import { SVGRenderer } from 'echarts/renderers';
import { useEffect, useRef } from 'react';

use([Bars, GridComponent, TooltipComponent, SVGRenderer]);

const ROW_HEIGHT = 28;

interface Props {
  label: string;
  bars: [name: string, value: number][];
  /** Leaves room for long names, and grows with their number. */
  horizontal?: boolean;
}

export function BarChart({ label, bars, horizontal = false }: Props) {
  const element = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const chart = init(element.current, null, { renderer: 'svg' });
    const axisLabel = { width: 150, overflow: 'truncate' };
    const names = { type: 'category', data: bars.map(([name]) => name), inverse: horizontal, axisLabel };
    const values = { type: 'value', minInterval: 1 };
    chart.setOption({
      animation: false,
      grid: { left: 8, right: 8, top: 24, bottom: 8 },
      // The HTML tooltip has inline styles, which the content security policy forbids.
      tooltip: { trigger: 'axis', renderMode: 'richText', confine: true },
      xAxis: horizontal ? values : names,
      yAxis: horizontal ? names : values,
      series: [{ type: 'bar', data: bars.map(([, value]) => value), color: '#0b6a86', barMaxWidth: 48 }],
    });
    const observer = new ResizeObserver(() => chart.resize());
    observer.observe(element.current!);
    return () => {
      observer.disconnect();
      chart.dispose();
    };
  }, [bars, horizontal]);
  const minHeight = horizontal ? bars.length * ROW_HEIGHT : undefined;
  return <div ref={element} className="chart" style={{ minHeight }} role="img" aria-label={label} />;
}
