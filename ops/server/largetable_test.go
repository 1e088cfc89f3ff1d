package server

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/text/language"
	"golang.org/x/text/message"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// TestConsole_LargeTable ensures that each page of a large table has its entries.
func TestConsole_LargeTable(t *testing.T) {
	simulate(t, testConsoleLargeTable)
}

func testConsoleLargeTable(t *testing.T) {
	for _, page := range serveLargeTable(t, testkit.Size(2000, 1_000_000)) {
		page.visit(t)
	}
}

// BenchmarkConsole_Million fails if a page takes more than 0.2 s of CPU time with a million aliases.
func BenchmarkConsole_Million(b *testing.B) {
	const limit = 200 * time.Millisecond
	for _, page := range serveLargeTable(b, 1_000_000) {
		b.Run(page.viewer+page.path, func(b *testing.B) {
			before := processCPUTime(b)
			for b.Loop() {
				page.visit(b)
			}
			if used := (processCPUTime(b) - before) / time.Duration(b.N); used > limit {
				b.Errorf("the page takes %v of CPU time, want at most %v", used, limit)
			}
		})
	}
}

func processCPUTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// A sitePage is a page of the console, with a text that it must contain for a viewer.
type sitePage struct {
	path    string
	text    string
	viewer  string
	console remote // with the viewer's token
}

func (p sitePage) visit(t testing.TB) {
	p.console.t = t
	p.console.wants(200, p.text, "GET", p.path, "")
}

func nthAlias(i int) string {
	return fmt.Sprintf("user%07d@d%d.example.com", i, i%10)
}

// serveLargeTable returns the pages of one table of aliases in ten domains. A tenth of them have changed since their import.
func serveLargeTable(t testing.TB, size int) (pages []sitePage) {
	local, console := newDesk(t, "")
	aliases := func(yield func(key, value []byte) bool) {
		for i := range size {
			if !yield([]byte(nthAlias(i)), fmt.Appendf(nil, "Box%d@example.org", i)) {
				return
			}
		}
	}
	imported, err := local.operator.Import(t.Context(), "virtual", tables.ImportOptions{Force: true}, aliases)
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

	addPages := func(viewer string, as *remote, entries int) {
		for _, page := range largeTablePages(size, entries, imported.Version) {
			page.viewer = viewer
			page.console = *as
			pages = append(pages, page)
		}
	}
	addPages("admin", console, size)
	addPages("domain", console.as(local, api.Token{Name: "one", Domains: []string{"d9.example.com"}}), size/10)
	return pages
}

// largeTablePages returns the pages for a viewer who can see some of the entries.
func largeTablePages(size, entries int, importIndex uint64) []sitePage {
	const table = "/tables/virtual"
	// Both viewers can see these two aliases.
	early := nthAlias(9)
	last := nthAlias(size - 1)
	lastPage := entries / pageSize
	return []sitePage{
		{path: table, text: early},
		{path: fmt.Sprint(table, "?page=", lastPage), text: last},
		{path: table + "?after=" + nthAlias(size-2), text: last},
		{path: table + "?q=USER", text: early},
		{path: fmt.Sprint(table, "?q=box", size-1), text: last},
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
		{path: fmt.Sprint("/change?index=", importIndex), text: "Box9@"},
		{path: "/tables", text: message.NewPrinter(language.English).Sprint(entries)},
		{path: fmt.Sprintf("/replace?old=box%d@example.org", size-1), text: last},
		{path: "/relays", text: "reachable"},
		{path: "/person?address=" + last, text: "Box"},
		{path: "/domains", text: "d9.example.com"},
		{path: "/domain?name=d9.example.com", text: "Entries"},
	}
}
