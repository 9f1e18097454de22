import { hrefTo } from '../app/place'
import { may } from '../app/user'
import { Popover } from '../ui/controls'
import { Icon, type IconName } from '../ui/icon'
import { copy } from './copy'
import { download, graphCSV, tableCSV } from './csv'
import type { Panel } from './panels'
import type { Result } from './run'

interface ActionsProps {
  panel: Panel
  result?: Result
  onChange(changes: Partial<Panel>): void
  onFormat(): void
  onNote(text: string): void
}

/** Actions are the link to the backtest, and the menu of what else can be done with a query. */
export function Actions({ panel, result, onChange, onFormat, onNote }: ActionsProps) {
  const { explain } = panel
  const copyLink = async () =>
    onNote((await copy(location.href)) ? 'Link copied.' : 'The link could not be copied. Use the address bar instead.')
  const series = result?.graph?.returned
  const items: [IconName, string, (() => void) | undefined][] = [
    ['info', explain ? 'Hide explanation' : 'Explain query', () => onChange({ explain: !explain })],
    ['check', 'Format expression', onFormat],
    ['copy', 'Copy link', copyLink],
    [
      'download',
      'Export graph as CSV',
      result && series?.length ? () => download(graphCSV(series), 'graph', result.question.end) : undefined,
    ],
    [
      'download',
      'Export table as CSV',
      result?.now.result.length ? () => download(tableCSV(result.now), 'table', result.question.end) : undefined,
    ],
  ]
  return (
    <>
      {may('api/v1/rules/backtest', 'POST') && <Backtest {...panel} />}
      <Popover label="More actions" iconOnly class="square query-more" button={<Icon name="more" />}>
        {(close) => (
          <div class="query-menu">
            {items.map(([icon, text, act]) => (
              <button
                key={text}
                type="button"
                disabled={!act}
                onClick={() => {
                  close()
                  act?.()
                }}
              >
                <Icon name={icon} />
                {text}
              </button>
            ))}
          </div>
        )}
      </Popover>
    </>
  )
}

function Backtest({ expr, region, alert, alertId = '1' }: Panel) {
  const content = (
    <>
      <Icon name="bell" />
      <span class="query-wide">Backtest</span>
    </>
  )
  // A backtest reads only the local region, so it would not test what is shown for another one. A rule knows its regions.
  return expr && (alert || !region) ? (
    <a
      class="button"
      href={hrefTo('backtest', alert ? { expr, alert: alertId } : { expr })}
      title="See when this expression would have fired"
    >
      {content}
    </a>
  ) : (
    <button type="button" disabled title={region ? 'Alerts can only be tried on the local region' : 'Run a query first'}>
      {content}
    </button>
  )
}
