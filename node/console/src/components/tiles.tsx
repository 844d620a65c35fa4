// A row of headline figures.
import { Card, Statistic } from 'antd';
import { type TextKey, useText } from '../i18n';

export function Tiles({ figures }: { figures: [TextKey, string | number][] }) {
  const { t } = useText();
  return (
    <div className="tiles">
      {figures.map(([key, value]) => <Card key={key} size="small"><Statistic title={t(key)} value={value} /></Card>)}
    </div>
  );
}
