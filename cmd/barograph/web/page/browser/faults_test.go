package browser

import (
	"fmt"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
)

// fault is what happens to a request of the page.
type fault string

const (
	// noFault ends an earlier fault.
	noFault fault = ""
	// unreachable fails a request without sending it.
	unreachable fault = "unreachable"
	// lostResponse fails a request after the node has carried it out.
	lostResponse fault = "lost"
	// heldResponse holds the response back until release is called.
	heldResponse fault = "held"
	// incomplete adds a warning to the response.
	incomplete fault = "incomplete"
	// denied responds with 403.
	denied fault = "denied"
)

// injectFaults prepares each page for fail. The fault is kept in the session's storage, so that it also applies to the next page.
func (w *tab) injectFaults() {
	w.t.Helper()
	call(w, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: `{
		window.heldResponses = []
		const send = fetch
		window.fetch = async (address, init) => {
			const [fault, pattern] = JSON.parse(sessionStorage.fault ?? '[]')
			if (!fault || !new RegExp(pattern).test((init?.method ?? 'GET') + ' ' + address)) return send(address, init)
			if (fault === 'unreachable') throw new TypeError('Failed to fetch')
			if (fault === 'denied') return Response.json({ status: 'error', errorType: 'forbidden', error: 'a test says so' }, { status: 403 })

			// Without the signal, a held response also arrives for a request that the page has cancelled.
			const response = await send(address, { ...init, signal: undefined })
			if (fault === 'lost') throw new TypeError('Failed to fetch')
			if (fault === 'held') {
				await new Promise((release) => {
					pendingRequests--
					heldResponses.push(release)
				})
				pendingRequests++
				return response
			}
			const body = await response.clone().json()
			return body.status === 'success' ? Response.json({ ...body, warnings: ['a test has left something out'] }) : response
		}
	}`})
}

// fail applies a fault to all further requests whose method and URL match a regular expression, such as "POST .*/silences". A page
// must be open. Held responses do not count as pending.
func (w *tab) fail(f fault, pattern string) {
	w.t.Helper()
	w.eval(fmt.Sprintf("sessionStorage.fault = JSON.stringify([%q, %q])", f, pattern))
}

// holds waits until a response is held back.
func (w *tab) holds() {
	w.t.Helper()
	w.until("heldResponses.length > 0")
}

// release lets the held responses arrive, the newest first.
func (w *tab) release() {
	w.t.Helper()
	w.await(`(async () => {
		for (const release of heldResponses.splice(0).reverse()) {
			release()
			await new Promise((next) => requestAnimationFrame(() => setTimeout(next)))
		}
		done()
	})()`)
}

// doubleClick clicks twice at the place of an element. The page handles the first click's responses before the second, so that one
// may hit whatever has moved there.
func (w *tab) doubleClick(selector string) {
	w.t.Helper()
	w.do(selector+" is visible", chromedp.WaitVisible(chromedp.CSS(selector)))
	w.answered()
	x, y := w.aim(selector)
	for count := 1; count <= 2; count++ {
		w.do(selector+" can be clicked on", chromedp.MouseClickXY(x, y, chromedp.ClickCount(count)))
		w.answered()
	}
}
