import { hrefTo, usePlace } from './place'

/** SignIn links to the sign-in, which returns to the present page. */
export function SignIn({ class: extra }: { class?: string }) {
  const { page } = usePlace()
  return (
    <a class={extra} href={hrefTo('login', { next: page + location.search + location.hash })}>
      Sign in
    </a>
  )
}
