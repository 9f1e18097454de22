package browser

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	screenshots = flag.String("screenshots", "", "write pictures of the pages into this `folder`")
	latency     = flag.Duration("latency", 0, "delay every response in Chromium, to expose tests that don't wait for one")
)

// chromium is the browser for all tests, started by the first one. Each test has its own window.
var chromium engine

type engine struct {
	once sync.Once
	ctx  context.Context
	stop []context.CancelFunc
	err  error
}

// programs have the same engine. The first has no user interface, and takes a third of the CPU time of the other.
var programs = []string{"chromium-headless-shell", "chromium"}

func (e *engine) start(path string) (context.Context, error) {
	e.once.Do(func() {
		options := []chromedp.ExecAllocatorOption{
			chromedp.ExecPath(path), chromedp.NoFirstRun, chromedp.Headless, chromedp.DisableGPU, chromedp.StartTimeout(browserPatience),
			chromedp.Flag("disable-quic", true), chromedp.Flag("disable-background-networking", true),
			chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-sync", true),
		}
		if os.Geteuid() == 0 { // Without this option Chromium does not start as root.
			options = append(options, chromedp.NoSandbox)
		}
		allocated, free := chromedp.NewExecAllocator(context.Background(), options...)
		ctx, end := chromedp.NewContext(allocated)
		e.ctx, e.stop = ctx, []context.CancelFunc{end, free}
		e.err = chromedp.Do(ctx)
	})
	return e.ctx, e.err
}

func (e *engine) close() {
	for _, stop := range e.stop {
		stop()
	}
}

// tab is a window of its own, without data that other tests have stored in the browser.
type tab struct {
	t       *testing.T
	width   int64
	ctx     context.Context
	heard   chan struct{} // closed after lastWord was in the console
	mu      sync.Mutex
	console []string // errors, warnings, and violations of the security policy
}

const (
	// patience limits the wait for things that take a moment on an idle machine. It is no promise: promised times have
	// budgets.
	patience = time.Minute
	// browserPatience limits expensive work of the browser itself: its start, and writing a trace.
	browserPatience = 3 * time.Minute
	// lastWord is the last message in the console of a test.
	lastWord = "the test is over"
	// typedOver names a violation that Chromium's own editing causes when coloured text is typed over. It does no harm.
	typedOver = "style-src-attr"
)

// telephone and desk are the widths of windows.
const (
	telephone = 390
	desk      = 1280
)

// newTab opens a window of this width that is 800 pixels high. The test fails at its end if there is an error in the
// window's console.
func newTab(t *testing.T, width int64) *tab {
	t.Helper()
	parent, err := chromium.start(testenv.Program(t, programs...))
	require.NoError(t, err)
	ctx, end := chromedp.NewContext(parent, chromedp.WithNewBrowserContext())
	w := &tab{t: t, width: width, ctx: ctx, heard: make(chan struct{})}
	late := time.AfterFunc(patience, end) // The context of the first action lives as long as the tab, so it can't have a timeout.
	require.NoError(t, chromedp.Do(ctx, chromedp.EmulateViewport(width, 800)), "the window opens")
	late.Stop()
	// Tabs are used concurrently, and each must behave like a visible one.
	call(w, emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true})
	if *latency > 0 {
		w.delayResponses(*latency)
	}
	w.injectFaults()
	w.countRequests() // This comes last, so that a delayed response counts as pending.
	messages := chromedp.Console(ctx)
	go w.hear(func(yield func(chromedp.ConsoleMessage) bool) {
		for m, err := range messages {
			if err != nil || !yield(m) {
				return
			}
		}
	})
	t.Cleanup(func() {
		if t.Failed() {
			w.picture("failed-" + t.Name())
			text, err := ask(w, chromedp.Evaluate[string]("`${location} has the focus on ${document.activeElement?.outerHTML.slice(0, 200)} and says:\n${document.body?.innerText.slice(0, 5000)}`"))
			t.Logf("%s %v", text, err)
		}
		if _, err := ask(w, chromedp.Evaluate[string]("console.info('"+lastWord+"'), ''")); err == nil {
			select {
			case <-w.heard:
			case <-time.After(patience):
				t.Errorf("the console does not answer")
			}
		}
		end()
		<-w.heard
		if errors := w.forgive(); len(errors) > 0 {
			t.Errorf("the console has errors:\n%s", strings.Join(errors, "\n"))
		}
	})
	return w
}

// delayResponses holds back each API response for a random time of up to limit, so that responses also overtake each other.
func (w *tab) delayResponses(limit time.Duration) {
	w.t.Helper()
	call(w, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: fmt.Sprintf(`{
		const send = fetch
		window.fetch = (...args) => send(...args).finally(() => new Promise((done) => setTimeout(done, Math.random() * %d)))
	}`, limit.Milliseconds())})
}

// countRequests makes each page count the responses, and the reads of their bodies, that it is waiting for. It also
// holds them back during a click.
func (w *tab) countRequests() {
	w.t.Helper()
	call(w, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: `{
		window.pendingRequests = 0
		const count = (owner, method) => {
			const original = owner[method]
			owner[method] = function (...args) {
				pendingRequests++
				return original.apply(this, args).finally(() => window.clickInProgress).finally(() => pendingRequests--)
			}
		}
		count(window, 'fetch')
		count(Response.prototype, 'text')
		count(ReadableStreamDefaultReader.prototype, 'read')
	}`})
}

// answered waits until the page has drawn all responses. A response may lead to further requests, so several frames in a row
// must have none.
func (w *tab) answered() {
	w.t.Helper()
	w.await(`
let quietFrames = 0
const check = () => {
	quietFrames = pendingRequests ? 0 : quietFrames + 1
	if (quietFrames > 3) done()
	else setTimeout(() => requestAnimationFrame(check), 20)
}
check()`)
}

// settled waits until all responses are shown, and no placeholder is left.
func (w *tab) settled() {
	w.t.Helper()
	w.answered()
	w.loaded()
}

// hear notes the errors of the page.
func (w *tab) hear(messages func(func(chromedp.ConsoleMessage) bool)) {
	defer close(w.heard)
	for m := range messages {
		if m.Text == lastWord {
			return
		}
		if !m.IsException() && m.Type != "error" && m.Type != "warning" || strings.Contains(m.Text, typedOver) {
			continue
		}
		w.mu.Lock()
		w.console = append(w.console, m.Text+" "+m.URL)
		w.mu.Unlock()
	}
}

// forgive returns the errors so far, and deletes them, since requests fail when nodes die.
func (w *tab) forgive() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := w.console
	w.console = nil
	return all
}

// ask performs an action in the tab.
func ask[T any](w *tab, a chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(w.ctx, patience)
	defer cancel()
	return chromedp.Run(ctx, a)
}

// call sends a command of the browser's protocol.
func call[P, R any](w *tab, command cdp.Command[P, R], params P) R {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.ctx, patience)
	defer cancel()
	answer, err := chromedp.Call(ctx, command, params)
	require.NoError(w.t, err, command.Method)
	return answer
}

// do performs actions. what describes the expected result.
func (w *tab) do(what string, actions ...chromedp.Action[chromedp.Void]) {
	w.t.Helper()
	_, err := ask(w, chromedp.Steps(actions...))
	require.NoError(w.t, err, what)
}

// open opens an address, and waits until the page is there.
func (w *tab) open(url string) {
	w.t.Helper()
	w.do(url+" is there", chromedp.Navigate(url), chromedp.WaitVisible(chromedp.CSS("main")))
}

// eval evaluates an expression in the page and returns it as text.
func (w *tab) eval(js string) string {
	w.t.Helper()
	text, err := ask(w, chromedp.Evaluate[string]("String("+js+")"))
	require.NoError(w.t, err, js)
	return text
}

// until waits until an expression is true in the page. It may fail before, for example while the page changes.
func (w *tab) until(js string) {
	w.t.Helper()
	var err error
	defer func() {
		if err != nil && w.t.Failed() {
			w.t.Logf("the page has answered %v", err)
		}
	}()
	eventually(w.t, patience, js, func() (is bool) {
		is, err = ask(w, chromedp.Evaluate[bool]("Boolean("+js+")"))
		return err == nil && is
	})
}

// shows waits until a text is visible on the page.
func (w *tab) shows(text string) {
	w.t.Helper()
	w.until(fmt.Sprintf("document.body.innerText.includes(%q)", text))
}

// click clicks the first visible element of a CSS selector. It first waits for pending requests, since their responses may
// move the element or take the focus from it.
func (w *tab) click(selector string) {
	w.t.Helper()
	w.do(selector+" is visible", chromedp.WaitVisible(chromedp.CSS(selector)))
	w.answered()
	w.clickAtOnce(selector)
}

// clickAtOnce is click for a button that cancels a pending request.
func (w *tab) clickAtOnce(selector string) {
	w.t.Helper()
	w.do(selector+" can be clicked on", chromedp.MouseClickXY(w.aim(selector)))
}

// aim scrolls an element into view, and returns its centre. Responses are held back until the mouse button is released, since a
// periodic one, such as that for the banner of problems, could move the element.
//
// The page itself measures. chromedp.Click uses DOM.getContentQuads, which between two frames may return an outdated
// layout that was never painted, such as that of a query with both its plain field and the editor that replaces it.
func (w *tab) aim(selector string) (x, y float64) {
	w.t.Helper()
	w.until(fmt.Sprintf(`(() => {
		const element = document.querySelector(%q)
		if (!element?.getClientRects().length) return false
		window.clickInProgress = new Promise((done) => addEventListener('pointerup', () => setTimeout(done), { capture: true, once: true }))
		element.scrollIntoViewIfNeeded()
		return true
	})()`, selector))
	w.painted()

	centre := w.eval(fmt.Sprintf(`(() => {
		const { x, y, width, height } = document.querySelector(%q).getClientRects()[0]
		return [x + width / 2, y + height / 2].join(' ')
	})()`, selector))
	_, err := fmt.Sscan(centre, &x, &y)
	require.NoError(w.t, err)
	return x, y
}

// clickText is click for the first element of a CSS selector that has this text.
func (w *tab) clickText(selector, text string) {
	w.t.Helper()
	element := fmt.Sprintf("[...document.querySelectorAll(%q)].find((e) => e.innerText.trim() === %q)", selector, text)
	w.until(element)
	w.answered()
	w.until("(" + element + ".click(), true)")
}

// view is a page that the header links to.
type view struct{ title, path string }

// views follows the links of the header to each section and each of its tabs, and returns the pages in that order. It calls visit,
// unless that is nil, when a page has been loaded.
func (w *tab) views(visit func(view)) []view {
	w.t.Helper()
	const sections, tabs = "document.querySelectorAll('header nav a')", "document.querySelectorAll('body > nav a')"
	follow := func(links string, i int) bool {
		link := fmt.Sprintf("%s[%d]", links, i)
		if w.eval(fmt.Sprintf("(%s?.click(), Boolean(%[1]s))", link)) != "true" {
			return false
		}
		w.until(link + ".ariaCurrent === 'page'")
		return true
	}
	var all []view
	for s := 0; follow(sections, s); s++ {
		for i := 0; i == 0 || follow(tabs, i); i++ { // A section begins with its first tab.
			v := view{title: w.title(), path: w.eval("location.pathname")}
			if all = append(all, v); visit != nil {
				w.loaded()
				visit(v)
			}
		}
	}
	return all
}

// title returns the title of the page that is shown.
func (w *tab) title() string {
	w.t.Helper()
	return w.eval("document.querySelector('main > h1').textContent")
}

// loaded waits until no placeholder is left on the page.
func (w *tab) loaded() {
	w.t.Helper()
	w.until("!/Loading ?…/.test(document.querySelector('main').innerText) && !document.querySelector('main [aria-busy=true]')")
}

// prefer clicks an option of the header's preferences, such as "UTC" or "Dark".
func (w *tab) prefer(option string) {
	w.t.Helper()
	w.click("button[aria-label=Preferences]")
	w.clickText("header [role=dialog] button", option)
	w.click("button[aria-label=Preferences]")
}

// press types text into the element with the focus, or keys of chromedp/kb such as kb.Enter. As on a keyboard, a key
// types its letter only if the page leaves the key to the browser. chromedp's own KeyEvent always types the letter.
func (w *tab) press(keys string, modifiers ...chromedp.Modifier) {
	w.t.Helper()
	for _, key := range keys {
		events := kb.Encode(key)
		down, up := events[0], events[len(events)-1]
		for _, m := range modifiers {
			down.Modifiers |= int64(m)
			up.Modifiers |= int64(m)
		}
		if len(events) == 3 && down.Modifiers&^int64(chromedp.ModifierShift) == 0 {
			down.Text, down.UnmodifiedText = events[1].Text, events[1].UnmodifiedText
		}
		call(w, input.DispatchKeyEvent, *down)
		call(w, input.DispatchKeyEvent, *up)
	}
}

// tabTo presses Tab until an element of a CSS selector has the focus, like a user without a mouse.
func (w *tab) tabTo(selector string) {
	w.t.Helper()
	for range 200 {
		if w.eval(fmt.Sprintf("document.activeElement.matches(%q)", selector)) == "true" {
			return
		}
		w.press(kb.Tab)
	}
	w.t.Fatalf("%s can't be reached by Tab", selector)
}

// painted waits until everything that has happened so far is visible.
func (w *tab) painted() {
	w.t.Helper()
	w.await("requestAnimationFrame(() => requestAnimationFrame(done))")
}

// await runs a script in the page, and waits until it calls done. Polling would add to the CPU time of the page, the more
// the busier the machine is.
func (w *tab) await(js string) {
	w.t.Helper()
	result := call(w, runtime.Evaluate, runtime.EvaluateParams{Expression: "new Promise((done) => { " + js + " })", AwaitPromise: new(true)})
	require.Nil(w.t, result.ExceptionDetails, js)
}

// openUntil opens an address, and waits without polling until a change of the document makes an expression true.
func (w *tab) openUntil(url, js string) {
	w.t.Helper()
	w.do(url+" is there", chromedp.Navigate(url))
	w.await(`
const check = () => { if (` + js + `) { observer.disconnect(); done() } }
const observer = new MutationObserver(check)
observer.observe(document, { subtree: true, childList: true, characterData: true })
check()`)
	w.painted()
}

// looks checks that the page fits a desktop and a phone: only lists may scroll sideways, by themselves. It takes
// screenshots of both, in light and dark.
func (w *tab) looks(name string) {
	w.t.Helper()
	for _, width := range []int64{desk, telephone} {
		w.do("the window has another size", chromedp.EmulateViewport(width, 800))
		w.until(fmt.Sprint("innerWidth === ", width))
		w.painted()
		w.until("document.documentElement.scrollWidth <= innerWidth") // Graphs are resized a moment later.
		if *screenshots == "" {
			continue
		}
		for _, scheme := range []string{"light", "dark"} {
			call(w, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
			w.painted()
			w.picture(fmt.Sprintf("%s-%d-%s", name, width, scheme))
		}
		call(w, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{})
	}
	w.do("the window has its size again", chromedp.EmulateViewport(w.width, 800))
}

// picture writes a screenshot into the folder of -screenshots.
func (w *tab) picture(name string) {
	if *screenshots == "" {
		return
	}
	png, err := ask(w, chromedp.CaptureScreenshot())
	if err != nil {
		w.t.Logf("no screenshot: %v", err)
		return
	}
	require.NoError(w.t, os.MkdirAll(*screenshots, 0o755))
	require.NoError(w.t, os.WriteFile(filepath.Join(*screenshots, strings.ReplaceAll(name, "/", "-")+".png"), png, 0o644))
}
