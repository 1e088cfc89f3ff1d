package postfix

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"postraft/dict/base/testkit"
)

// axeFile is where .ci/axe puts axe-core.
const axeFile = "/usr/local/share/axe-core-4.14.2/axe.min.js"

//go:embed testdata/inspect.js
var inspectScript string

// shellAdvice matches what a person without a shell cannot follow.
var shellAdvice = regexp.MustCompile(`\s--[a-z]|postraft (table|token|status|history|members|source)`)

// A screen is how a person sees the pages.
type screen struct {
	width int64
	theme string
}

// A browser is a genuine one without JavaScript, used with the keyboard alone. It inspects each page that it comes to.
type browser struct {
	screen
	t        *testing.T
	ctx      context.Context
	url, axe string
	text     string          // of the present page, with single blanks
	checked  map[string]bool // pages that were inspected, by screen and text
	audited  map[string]bool // templates that axe-core has seen
}

func newBrowser(t *testing.T, url string) *browser {
	t.Helper()
	path, err := exec.LookPath("chromium-headless-shell") // chromium without its windows, which cost most of the time
	if err != nil {
		path, err = exec.LookPath("chromium")
	}
	axe, _ := os.ReadFile(axeFile)
	if err != nil || axe == nil {
		t.Skip("no chromium or no axe-core here")
	}
	options := []chromedp.ExecAllocatorOption{chromedp.ExecPath(path), chromedp.Headless, chromedp.IgnoreCertErrors,
		chromedp.Flag("no-sandbox", os.Geteuid() == 0), chromedp.Flag("disable-features", "RenderDocument")}
	// Without the back-forward cache, Back loads a page again and restores what was typed.
	for flag := range strings.FieldsSeq("disable-gpu disable-quic no-first-run disable-background-networking disable-sync " +
		"disable-component-update disable-extensions disable-smooth-scrolling hide-scrollbars disable-back-forward-cache") {
		options = append(options, chromedp.Flag(flag, true))
	}
	ctx, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	b := &browser{t: t, ctx: ctx, url: url, axe: string(axe), checked: map[string]bool{}, audited: map[string]bool{}}
	b.allowScripts(false)
	b.use(screen{1280, "light"})
	return b
}

func (b *browser) must(_ any, err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatalf("%v, on the page: %s", err, b.text)
	}
}

func inBrowser[T any](b *browser, action chromedp.Action[T]) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, testkit.Patience)
	defer cancel()
	result, err := chromedp.Run(ctx, action)
	b.must(nil, err)
	return result
}

func (b *browser) allowScripts(yes bool) {
	b.must(chromedp.Call(b.ctx, emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: !yes}))
}

func (b *browser) use(s screen) {
	b.screen = s
	inBrowser(b, chromedp.EmulateViewport(s.width, 600))
	b.must(chromedp.Call(b.ctx, emulation.SetEmulatedMedia,
		emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: s.theme}}}))
}

// leadsTo does a step that leads to another page, and inspects that page.
func (b *browser) leadsTo(step chromedp.Action[chromedp.Void]) *browser {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, testkit.Patience)
	defer cancel()
	b.must(chromedp.RunResponse(ctx, step))
	return b.look()
}

// look reads and inspects the present page.
func (b *browser) look() *browser {
	b.t.Helper()
	b.text = strings.Join(strings.Fields(inBrowser(b, chromedp.Evaluate[string]("document.body.innerText"))), " ")
	if page := fmt.Sprint(b.screen, b.text); !b.checked[page] {
		b.checked[page] = true
		b.inspect()
	}
	return b
}

// inspect looks for faults of the page. In the quick run, axe-core sees only the first page of each template.
// If CONSOLE_PICTURES names a directory, it keeps a screenshot there.
func (b *browser) inspect() {
	b.t.Helper()
	b.allowScripts(true) // axe-core needs timers
	if name := inBrowser(b, chromedp.Evaluate[string](`document.querySelector("main").className`)); !b.audited[name] {
		b.audited[name] = testkit.Size(true, false)
		inBrowser(b, chromedp.Evaluate[bool](b.axe+";true"))
	}
	faults := inBrowser(b, chromedp.Evaluate[[]string](inspectScript, chromedp.EvalAwaitPromise))
	b.allowScripts(false)
	if faults = append(faults, shellAdvice.FindAllString(b.text, -1)...); len(faults) > 0 {
		b.t.Errorf("%v: %.200q, on the page: %.300s", b.screen, faults[:min(8, len(faults))], b.text)
	}
	if dir := os.Getenv("CONSOLE_PICTURES"); dir != "" {
		name := fmt.Sprintf("%03d-%s.png", len(b.checked), filepath.Base(b.t.Name()))
		b.must(nil, os.WriteFile(filepath.Join(dir, name), inBrowser(b, chromedp.FullScreenshot(100)), 0o644))
	}
}

func (b *browser) open(path string) *browser {
	b.t.Helper()
	return b.leadsTo(chromedp.Navigate(b.url + path))
}

// nameOf is a script that returns the name of a link, button or field.
const nameOf = `(e => e == document.body ? "" : e.ariaLabel || (e.labels?.[0] ?? e).textContent.trim())`

// focusByName is a script that focuses the next control whose name begins with its argument.
const focusByName = `(name => {
	const all = [...document.querySelectorAll("a, button, input, select, textarea, summary")].filter(e => e.checkVisibility());
	const at = Math.max(all.indexOf(document.activeElement), 0);
	const found = [...all.slice(at), ...all].find(e => ` + nameOf + `(e).startsWith(name));
	found?.focus();
	return !!found;
})`

// reach presses Tab until the focus is on the link, button or field whose name begins so. Those presses take most of the time, so
// the quick run moves the focus there directly.
func (b *browser) reach(name string) {
	b.t.Helper()
	if testkit.Size(true, false) && inBrowser(b, chromedp.Evaluate[bool](fmt.Sprintf("%s(%q)", focusByName, name))) {
		return
	}
	for range 200 {
		if strings.HasPrefix(inBrowser(b, chromedp.Evaluate[string](nameOf+"(document.activeElement)")), name) {
			return
		}
		inBrowser(b, chromedp.KeyEvent(kb.Tab))
	}
	b.t.Fatalf("the keyboard does not reach %q on the page: %s", name, b.text)
}

// press presses a button or follows a link.
func (b *browser) press(name string) *browser {
	b.t.Helper()
	b.reach(name)
	return b.leadsTo(chromedp.KeyEvent(kb.Enter))
}

// keys presses keys on a field.
func (b *browser) keys(label, keys string) *browser {
	b.t.Helper()
	b.reach(label)
	inBrowser(b, chromedp.KeyEvent(keys))
	return b
}

// add types at the end of a field.
func (b *browser) add(label, text string) *browser {
	b.t.Helper()
	b.reach(label)
	inBrowser(b, chromedp.KeyEvent(kb.End, chromedp.KeyModifiers(chromedp.ModifierCtrl)))
	return b.keys(label, text)
}

// download follows a link to a file, and returns the path at which the browser has saved it.
func (b *browser) download(link, name string) string {
	b.t.Helper()
	dir := b.t.TempDir()
	b.must(chromedp.Call(b.ctx, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{Behavior: "allow", DownloadPath: dir}))
	b.keys(link, kb.Enter)
	path := filepath.Join(dir, name)
	testkit.Eventually(b.t, "the browser has saved "+name, func() error {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		// Chromium reserves the name with an empty file, and then renames the complete download to it.
		if info.Size() == 0 {
			return fmt.Errorf("%s is empty", path)
		}
		return nil
	})
	return path
}

// upload chooses a file in the page's only field for one.
func (b *browser) upload(path string) *browser {
	b.t.Helper()
	inBrowser(b, chromedp.SetUploadFiles("#file", []string{path}))
	return b
}

// wants ensures that the page has each text.
func (b *browser) wants(texts ...string) *browser {
	b.t.Helper()
	for _, text := range texts {
		if !strings.Contains(b.text, text) {
			b.t.Errorf("the page lacks %q: %s", text, b.text)
		}
	}
	return b
}

// lacks ensures that the page has none of the texts.
func (b *browser) lacks(texts ...string) *browser {
	b.t.Helper()
	for _, text := range texts {
		if strings.Contains(b.text, text) {
			b.t.Errorf("the page has %q: %s", text, b.text)
		}
	}
	return b
}

func (b *browser) logIn(token string) *browser {
	b.t.Helper()
	return b.keys("Token", strings.TrimSpace(token)).press("Log in")
}
