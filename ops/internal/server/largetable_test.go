package server

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/text/language"
	"golang.org/x/text/message"

	"postraft/dict/testkit"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// TestConsole_LargeTable ensures that each page of a large table has its entries.
func TestConsole_LargeTable(t *testing.T) {
	t.Parallel()
	site := newLargeSite(t, testkit.Size(2000, 1_000_000))
	for _, viewer := range site.viewers {
		for _, page := range site.pages(viewer) {
			site.visit(t, viewer, page)
		}
	}
}

// BenchmarkConsole_Million fails if a page takes more than 0.2 s of CPU time with a million aliases.
func BenchmarkConsole_Million(b *testing.B) {
	const limit = 200 * time.Millisecond
	site := newLargeSite(b, 1_000_000)
	for _, viewer := range site.viewers {
		for _, page := range site.pages(viewer) {
			b.Run(viewer.name+page.path, func(b *testing.B) {
				before := processCPUTime(b)
				for b.Loop() {
					site.visit(b, viewer, page)
				}
				if used := (processCPUTime(b) - before) / time.Duration(b.N); used > limit {
					b.Errorf("the page takes %v of CPU time, want at most %v", used, limit)
				}
			})
		}
	}
}

func processCPUTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// A largeSite has one table of aliases in ten domains. A tenth of them have changed since their import.
type largeSite struct {
	console     *remote
	size        int
	importIndex uint64
	viewers     []siteViewer
}

// A siteViewer is a token, with the number of aliases that it can see.
type siteViewer struct {
	name    string
	token   string
	entries int
}

// A sitePage is a page of the console, with a text that it must contain.
type sitePage struct {
	path string
	text string
}

func nthAlias(i int) string {
	return fmt.Sprintf("user%07d@d%d.example.com", i, i%10)
}

func newLargeSite(t testing.TB, size int) largeSite {
	local, console := newDesk(t, "")
	aliases := func(yield func(key, value []byte) bool) {
		for i := range size {
			if !yield([]byte(nthAlias(i)), fmt.Appendf(nil, "Box%d@example.org", i)) {
				return
			}
		}
	}
	imported, err := local.Import(t.Context(), "virtual", tables.ImportOptions{Force: true}, aliases)
	if err != nil {
		t.Fatal(err)
	}

	// With a million aliases, these two changes nearly fill the history.
	perChange := size / 20
	for change := range 2 {
		var text strings.Builder
		for i := range perChange {
			fmt.Fprintln(&text, nthAlias(change*perChange+i), "moved@example.org")
		}
		console.wants(200, "", "PUT", "/v1/tables/virtual?merge", text.String(), "If-Match", "*")
	}

	forDomain := token(t, local, api.Token{Name: "one", Domains: []string{"d9.example.com"}})
	return largeSite{
		console:     console,
		size:        size,
		importIndex: imported.Version,
		viewers: []siteViewer{
			{name: "admin", token: console.token, entries: size},
			{name: "domain", token: forDomain, entries: size / 10},
		},
	}
}

func (s largeSite) visit(t testing.TB, viewer siteViewer, page sitePage) {
	console := *s.console
	console.t = t
	console.token = viewer.token
	console.wants(200, page.text, "GET", page.path, "")
}

func (s largeSite) pages(viewer siteViewer) []sitePage {
	const table = "/tables/virtual"
	// Both viewers can see these two aliases.
	early := nthAlias(9)
	last := nthAlias(s.size - 1)
	lastPage := viewer.entries / pageSize
	return []sitePage{
		{path: table, text: early},
		{path: fmt.Sprint(table, "?page=", lastPage), text: last},
		{path: table + "?after=" + nthAlias(s.size-2), text: last},
		{path: table + "?q=USER", text: early},
		{path: fmt.Sprint(table, "?q=box", s.size-1), text: last},
		{path: table + "?q=nobody", text: "No entry contains"},
		{path: table + "?sort=value", text: "Box"},
		{path: table + "?sort=length&desc=1", text: "Count"},
		{path: table + "?desc=1", text: last},
		{path: fmt.Sprint(table, "?sort=value&page=", lastPage/2), text: "Box"},
		{path: table + "?show=temporary", text: "no entries"},
		{path: table + "/entry?key=" + last, text: "Box"},
		{path: "/", text: "Recent changes"},
		{path: "/?address=" + last, text: "Step by step"},
		{path: "/search?q=d3.example", text: "Search"},
		{path: "/changes", text: "moved@"},
		{path: fmt.Sprint("/change?index=", s.importIndex), text: "Box9@"},
		{path: "/tables", text: message.NewPrinter(language.English).Sprint(viewer.entries)},
		{path: fmt.Sprintf("/replace?old=box%d@example.org", s.size-1), text: last},
		{path: "/relays", text: "reachable"},
		{path: "/person?address=" + last, text: "Box"},
		{path: "/domains", text: "d9.example.com"},
		{path: "/domain?name=d9.example.com", text: "Entries"},
	}
}
