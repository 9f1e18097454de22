import { useAsk } from '../app/asked'
import { usePlace } from '../app/place'
import './dashboards.css'
import { List, type Listing } from './list'
import { View } from './view'

/** Dashboards shows the dashboard that the URL names, or else the list. */
export function Dashboards() {
  const { page, params } = usePlace()
  const uid = params.get('uid')
  const listing = useAsk<Listing>('api/v1/dashboards', {}, uid ? 0 : 10_000)
  if (page !== 'dashboards') return null // The parameters are already those of the next page.
  return uid ? (
    <View key={uid} uid={uid} params={params} listing={listing} />
  ) : (
    <List listing={listing} search={params.get('search') ?? ''} />
  )
}
