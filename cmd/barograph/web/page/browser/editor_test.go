package browser

import (
	"bufio"
	"bytes"
	"encoding/json"
	"flag"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func editorInFirefox(t *testing.T, n *node) { useEditor(startFirefox(t), n) }

func editorInWebKit(t *testing.T, n *node) { useEditor(startWebKit(t), n) }

// useEditor types into the editor in the engines of other browsers, too, since each one handles text in a shadow root
// differently.
func useEditor(s *session, n *node) {
	s.do("url", map[string]any{"url": n.url + "/query"}, nil)
	s.until("document.activeElement.shadowRoot")

	s.press("loa")
	s.until(editorText + " === 'loa' && " + completions + ".length > 0")
	s.press(keyDown, keyEnter)
	s.until(editorText + " === 'load'")
	s.press(keyEnter)
	s.until("document.querySelectorAll('.query-values tbody tr').length === 5")

	s.press(keyShift + keyEnter + keyShift)
	s.press("> x")
	s.press(keyBackspace, "36")
	s.until(editorText + ` === 'load\n> 36'`)
	s.press(keyControl+"z"+keyControl, keyControl+"y"+keyControl)
	s.until(editorText + ` === 'load\n> 36'`)
	s.press(keyEnter)
	s.until("document.querySelectorAll('.query-values tbody tr').length === 1")

	// Selected text is replaced, and a click sets the cursor.
	s.press(keyControl+"a"+keyControl, "load(")
	s.until(editorText + " === 'load()'")
	s.press(keyEnter)
	s.until("document.querySelector('[role=alert]').textContent.includes('parse error')")
	s.until("document.querySelector('.query-editor').shadowRoot.querySelector('.cm-lintRange-error')")
	s.click(".query-editor")
	s.press(keyControl+"a"+keyControl, "up", keyEnter)
	s.until(editorText + " === 'up' && !document.querySelector('[role=alert]')")
}

const (
	editorText  = "[...document.querySelector('.query-editor').shadowRoot.querySelectorAll('.cm-line')].map((l) => l.textContent).join('\\n')"
	completions = "document.querySelector('.query-editor').shadowRoot.querySelectorAll('.cm-tooltip-autocomplete li')"
)

// Keys of WebDriver. A modifier is pressed by its first mention, and released by its second.
const (
	keyBackspace = "\ue003"
	keyEnter     = "\ue007"
	keyShift     = "\ue008"
	keyControl   = "\ue009"
	keyDown      = "\ue015"
)

var allBrowsers = flag.Bool("all-browsers", false, "also use Firefox and WebKit")

func needAllBrowsers(t *testing.T) {
	t.Helper()
	if !*allBrowsers {
		t.Skip("`make browser` runs it")
	}
}

func startFirefox(t *testing.T) *session {
	needAllBrowsers(t)
	driver, browser := testenv.Program(t, "geckodriver"), testenv.Program(t, "firefox-esr", "firefox")
	return startSession(t, exec.Command(driver, "--log=fatal"), "moz:firefoxOptions", map[string]any{"binary": browser, "args": []string{"-headless"}})
}

func startWebKit(t *testing.T) *session {
	needAllBrowsers(t)
	driver, display := testenv.Program(t, "WebKitWebDriver"), testenv.Program(t, "Xvfb")
	browsers, _ := filepath.Glob("/usr/lib/*/webkit2gtk-4.*/MiniBrowser")
	if len(browsers) == 0 {
		testenv.Missing(t, "MiniBrowser of WebKitGTK is not installed")
	}
	cmd := exec.Command(driver)
	// uPlot needs the browser's language, and C is none.
	cmd.Env = append(os.Environ(), "LC_ALL=en_US.UTF-8", "DISPLAY="+startDisplay(t, display), "WEBKIT_DISABLE_COMPOSITING_MODE=1", "GDK_BACKEND=x11", "NO_AT_BRIDGE=1")
	return startSession(t, cmd, "webkitgtk:browserOptions", map[string]any{"binary": browsers[0], "args": []string{"--automation"}})
}

// startDisplay starts a virtual display, and returns its name.
func startDisplay(t *testing.T, program string) string {
	cmd := exec.Command(program, "-displayfd", "1", "-screen", "0", "1280x800x24", "-nolisten", "tcp")
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	startProcess(t, cmd)
	name, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	return ":" + strings.TrimSpace(name)
}

// startProcess starts a process. It ends with the test, and so do its children.
func startProcess(t *testing.T, cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	})
}

// session is a browser that is controlled through WebDriver.
type session struct {
	t      *testing.T
	url    string
	client http.Client
}

// startSession starts a driver on a free port. The driver starts the browser that the options name.
func startSession(t *testing.T, driver *exec.Cmd, name string, options map[string]any) *session {
	addr := loopback.Address()
	host, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	driver.Args = append(driver.Args, "--host="+host, "--port="+port)
	startProcess(t, driver)
	s := &session{t: t, url: "http://" + addr + "/session"}
	eventually(t, time.Minute, driver.Path+" listens", func() bool {
		c, err := net.Dial("tcp", addr)
		if err == nil {
			c.Close()
		}
		return err == nil
	})
	var got struct{ SessionID string }
	s.client.Timeout = browserPatience
	s.do("", map[string]any{"capabilities": map[string]any{"alwaysMatch": map[string]any{name: options}}}, &got)
	s.client.Timeout = patience
	s.url += "/" + got.SessionID + "/"
	t.Cleanup(func() {
		if r, err := http.NewRequest(http.MethodDelete, strings.TrimSuffix(s.url, "/"), nil); err == nil {
			if resp, err := s.client.Do(r); err == nil {
				resp.Body.Close()
			}
		}
	})
	return s
}

// do sends a command, and decodes the value in its answer.
func (s *session) do(command string, args map[string]any, to any) {
	s.t.Helper()
	body, err := json.Marshal(args)
	require.NoError(s.t, err)
	resp, err := s.client.Post(s.url+command, "application/json", bytes.NewReader(body))
	require.NoError(s.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(s.t, err)
	require.Equal(s.t, http.StatusOK, resp.StatusCode, "%s: %s", command, text)
	if to != nil {
		require.NoError(s.t, json.Unmarshal(text, &struct{ Value any }{to}))
	}
}

func (s *session) eval(js string) any {
	s.t.Helper()
	var value any
	s.do("execute/sync", map[string]any{"script": "try { return " + js + " } catch (e) { return String(e) }", "args": []any{}}, &value)
	return value
}

func (s *session) until(js string) {
	s.t.Helper()
	defer func() {
		if s.t.Failed() {
			s.t.Logf("the editor has %q, the page says:\n%s", s.eval(editorText), s.eval("document.body.innerText"))
		}
	}()
	eventually(s.t, patience, js, func() bool { return s.eval("Boolean("+js+")") == true })
}

// press types texts into the element with the focus, one after the other.
func (s *session) press(texts ...string) {
	s.t.Helper()
	var keys []map[string]any
	held := map[rune]bool{}
	for _, r := range strings.Join(texts, "") {
		key := map[string]any{"value": string(r), "type": "keyDown"}
		if held[r] {
			key["type"] = "keyUp"
		}
		keys = append(keys, key)
		if modifier := string(r) == keyShift || string(r) == keyControl; modifier {
			held[r] = !held[r]
		} else {
			keys = append(keys, map[string]any{"value": string(r), "type": "keyUp"})
		}
	}
	s.do("actions", map[string]any{"actions": []any{map[string]any{"type": "key", "id": "keyboard", "actions": keys}}}, nil)
}

func (s *session) click(selector string) {
	s.t.Helper()
	var element map[string]string
	s.do("element", map[string]any{"using": "css selector", "value": selector}, &element)
	for _, id := range element {
		s.do("element/"+id+"/click", map[string]any{}, nil)
	}
}
