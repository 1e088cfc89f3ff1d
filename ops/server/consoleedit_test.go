package server

import (
	"encoding/base64"
	"fmt"
	"html"
	"regexp"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// newSiteDesk returns somebody who may change everything on the relay of hosttest.SiteMainCF.
func newSiteDesk(t *testing.T) (*localClient, *remote) {
	return newSiteDeskWith(t, "")
}

// hasValue ensures what the API returns for a key. An empty value means that there is no entry.
func (r *remote) hasValue(table, key, value string) {
	r.t.Helper()
	if value == "" {
		r.wants(404, "", "GET", entryPath(table, key), "")
		return
	}
	r.wants(200, `"value":"`+value+`"`, "GET", entryPath(table, key), "")
}

// put writes an entry through the API.
func (r *remote) put(table, key, value string) {
	r.t.Helper()
	r.wants(200, "", "PUT", entryPath(table, key), `{"value":"`+value+`"}`)
}

// undoLink returns the target of the first Undo button of a page.
func undoLink(t *testing.T, page string) string {
	t.Helper()
	link := regexp.MustCompile(`/undo\?index=\d+`).FindString(page)
	if link == "" {
		t.Fatalf("the page offers no undo: %s", page)
	}
	return link
}

// TestConsole_OneCheckboxPerWarning ensures that no confirmation stands in for another one.
func TestConsole_OneCheckboxPerWarning(t *testing.T) {
	simulate(t, testConsoleOneCheckboxPerWarning)
}

func testConsoleOneCheckboxPerWarning(t *testing.T) {
	_, r := newDesk(t, "")
	const path = "/tables/virtual/import"
	// The last line looks wrong without causing a problem. Otherwise the question about the problems would include that flaw.
	const text = "a@example.com a@example.net\n b@example.com b@example.net\nc@example.com REJECT\nd@example.com d@nodot\n"
	preview := r.send(200, "Line 2: b@example.com", path, "text", text, "mode", "replace")

	var boxes []string
	for _, match := range regexp.MustCompile(`type="checkbox" name="(\w+)"`).FindAllStringSubmatch(preview, -1) {
		boxes = append(boxes, match[1])
	}
	if got := fmt.Sprint(boxes); got != "[sure joined force problems]" {
		t.Fatalf("the checkboxes are %s", got)
	}
	ticking := func(except string) (fields []string) {
		for _, box := range boxes {
			if box != except {
				fields = append(fields, box, "on")
			}
		}
		return hidden(preview, fields...)
	}
	for _, box := range boxes {
		r.send(422, "Nothing was saved yet", path, ticking(box)...)
	}
	r.hasValue("virtual", "ann@example.com", "ann@example.org")
	r.send(303, "Saved.", path, ticking("")...)
}

// TestConsole_UnrelatedChange ensures that only a change of the previewed entries voids a preview.
func TestConsole_UnrelatedChange(t *testing.T) {
	simulate(t, testConsoleUnrelatedChange)
}

func testConsoleUnrelatedChange(t *testing.T) {
	_, r := newDesk(t, "")
	const path = "/tables/virtual/import"
	preview := r.send(200, "add 1", path, "text", "a@example.com a@example.org\n")
	r.put("virtual", "other@example.com", "other@example.org")
	r.send(303, "Saved.", path, hidden(preview)...)

	preview = r.send(200, "add 1", path, "text", "b@example.com b@example.org\n")
	r.put("virtual", "b@example.com", "theirs@example.org")
	r.send(412, "theirs@example.org", path, hidden(preview)...)

	preview = r.shows(true, "would change", "/replace?old=a@example.org&new=z@example.org")
	r.put("virtual", "other@example.com", "again@example.org")
	r.send(303, "Saved.", "/replace", hidden(preview)...)
}

// TestConsole_ReplaceAfterDownload ensures that what colleagues have changed since a download is shown separately, and can be kept.
func TestConsole_ReplaceAfterDownload(t *testing.T) {
	simulate(t, testConsoleReplaceAfterDownload)
}

func testConsoleReplaceAfterDownload(t *testing.T) {
	local, r := newDesk(t, "")
	colleague := local.raw(t)
	_, downloaded, header := r.do("GET", "/tables/virtual/download", "")
	cookie, _, _ := strings.Cut(header.Get("Set-Cookie"), ";")
	colleague.put("virtual", "new@example.com", "new@example.org")
	colleague.put("virtual", "ann@example.com", "moved@example.org")

	const path = "/tables/virtual/import"
	edited := downloaded + "mine@example.com mine@example.org\n"
	r.send(200, "Recently added or changed by others", path, "text", edited, "mode", "replace")

	r.cookie = cookie
	preview := r.send(200, "Added or changed since your download", path, "text", edited, "mode", "replace")
	newer, _, _ := strings.Cut(preview, "To be added")
	if !strings.Contains(newer, "new@example.com") || !strings.Contains(newer, "moved@") || strings.Contains(preview, "To be removed") {
		t.Errorf("the colleague's changes are not shown separately: %s", preview)
	}
	r.send(422, "would revert recent changes", path, hidden(preview)...)
	preview = r.send(200, "add 1, change 0 and remove 0", path, hidden(preview, "preview", "keep")...)
	r.send(303, "Saved.", path, hidden(preview, "keep", "on")...)
	r.hasValue("virtual", "new@example.com", "new@example.org")
	r.hasValue("virtual", "ann@example.com", "moved@example.org")
	r.hasValue("virtual", "mine@example.com", "mine@example.org")
}

// TestConsole_UndoTheRest ensures that a later edit keeps its entry, and does not block the undo of an import.
func TestConsole_UndoTheRest(t *testing.T) {
	simulate(t, testConsoleUndoTheRest)
}

func testConsoleUndoTheRest(t *testing.T) {
	_, r := newDesk(t, "")
	const path = "/tables/virtual/import"
	preview := r.send(200, "add 2, change 1", path, "text", "a@example.com a@x.org\nb@example.com b@x.org\nann@example.com c@x.org\n")
	undo := undoLink(t, r.send(303, "Saved.", path, hidden(preview)...))
	r.put("virtual", "b@example.com", "later@x.org")
	r.shows(true, `action=".`+undo+`"`, "/changes")

	offer := r.send(200, "Undo the rest", undo)
	r.hasValue("virtual", "a@example.com", "a@x.org")
	r.send(303, "Undone.", undo, hidden(offer)...)
	r.hasValue("virtual", "a@example.com", "")
	r.hasValue("virtual", "ann@example.com", "ann@example.org")
	r.hasValue("virtual", "b@example.com", "later@x.org")
}

// TestConsole_UndoShowsLostValue ensures that the preview of an undo has the value that a kept entry does not get back.
func TestConsole_UndoShowsLostValue(t *testing.T) {
	simulate(t, testConsoleUndoShowsLostValue)
}

func testConsoleUndoShowsLostValue(t *testing.T) {
	_, r := newDesk(t, "")
	r.put("virtual", "b@example.com", "earlier@x.org")
	const path = "/tables/virtual/import"
	preview := r.send(200, "add 1, change 1", path, "text", "a@example.com a@x.org\nb@example.com b@x.org\n")
	undo := undoLink(t, r.send(303, "Saved.", path, hidden(preview)...))
	r.put("virtual", "b@example.com", "later@x.org")

	_, lost, _ := strings.Cut(r.send(200, "Undo the rest", undo), "Not to return")
	if !strings.Contains(lost, "earlier@x.org") {
		t.Errorf("the page lacks the lost value: %s", lost)
	}
}

// TestConsole_RevokeListsCreatedTokens ensures that the page after a revocation names the tokens that stay valid.
func TestConsole_RevokeListsCreatedTokens(t *testing.T) {
	simulate(t, testConsoleRevokeListsCreatedTokens)
}

func testConsoleRevokeListsCreatedTokens(t *testing.T) {
	local, r := newDesk(t, "")
	r.as(local, api.Token{Name: "maria", Admin: true}).wants(200, "", "POST", "/v1/tokens", `{"name":"script"}`)
	r.send(200, ">Revoke script</a>", "/people/revoke?name=maria", "name", "maria")
}

// TestConsole_ProblemBeforeSaving ensures that a typo is caught before it is saved, and that both the form and the problem list
// offer the correction.
func TestConsole_ProblemBeforeSaving(t *testing.T) {
	simulate(t, testConsoleProblemBeforeSaving)
}

func testConsoleProblemBeforeSaving(t *testing.T) {
	_, r := newSiteDesk(t)
	const path, typo, meant = "/tables/aliases/entry", "anna.breg@example.com", "anna.berg@example.com"
	page := r.send(422, "Did you mean "+meant, path, "key", "a@example.com", "value", "bob@example.com\n"+typo)
	r.hasValue("aliases", "a@example.com", "")
	corrected := r.send(200, "Nothing is saved yet", path, hidden(page, "correct", typo+" "+meant)...)
	r.send(303, "Saved.", path, hidden(corrected)...)
	r.hasValue("aliases", "a@example.com", "bob@example.com, "+meant)
	r.shows(true, "No problems were found", "/problems")

	// A confirmation covers only the input that it was asked for.
	page = r.send(422, typo, path, "key", "b@example.com", "value", typo)
	r.send(422, "nobody@example.com", path, hidden(page, "problems", "on", "value", "nobody@example.com")...)
	r.send(303, "Saved.", path, hidden(page, "problems", "on")...)

	fix := regexp.MustCompile(`href="\.([^"]*)" aria-label="Fix b@example.com"`).FindStringSubmatch(r.shows(true, typo, "/problems"))
	if fix == nil {
		t.Fatal("the problem list has no link to the entry")
	}
	form := r.shows(true, "Nothing is saved yet", html.UnescapeString(fix[1]))
	r.send(303, "Saved.", path+"?exact&key=b@example.com", hidden(form)...)
	r.hasValue("aliases", "b@example.com", meant)
}

// TestConsole_Domains ensures that a domain is added with all of its entries, and removed as one change that can be undone.
func TestConsole_Domains(t *testing.T) {
	simulate(t, testConsoleDomains)
}

func testConsoleDomains(t *testing.T) {
	local, r := newSiteDesk(t)
	relayDomain := []string{"class", "relay_domains", "postmaster", "bob@example.com", "nexthop", "mail.shop.example:2525"}
	r.send(422, "is not a domain", "/domains/new", append(relayDomain, "name", "shop example")...)
	r.send(409, "already exists", "/domains/new", append(relayDomain, "name", "example.com")...)
	for nextHop, want := range map[string]string{"exchange": "relay:[exchange]<", "exchange:25": "relay:[exchange]:25",
		"[2001:db8::1]:25": "relay:[ipv6:2001:db8::1]:25", "192.0.2.1": "relay:[192.0.2.1]<", "smtp:[a.example]:587": ">smtp:[a.example]:587"} {
		r.send(200, want, "/domains/new", "class", "relay_domains", "name", "shop.example", "nexthop", nextHop)
	}
	for _, nextHop := range []string{"mail.example:99999", "mail.example:25 x", "mail example", "mail.example:"} {
		r.send(422, "is not a valid next hop", "/domains/new", "class", "relay_domains", "name", "shop.example", "nexthop", nextHop)
	}
	preview := r.send(200, "would add 4 entries", "/domains/new", append(relayDomain, "name", "@Shop.Example")...)
	r.send(412, "edited the form", "/domains/new", hidden(preview, "class", "relay_domains", "name", "other.example")...)
	r.send(303, "Relay domain", "/domains/new", hidden(preview, "class", "relay_domains")...)
	r.hasValue("transport", "shop.example", "relay:[mail.shop.example]:2525")
	r.shows(true, "Accepted for bob@example.com", "/?address=postmaster@shop.example")
	r.shows(true, `data-label="Aliases">2<`, "/domains?q=shop")

	admin := r.token
	r.token = token(t, local, api.Token{Name: "shop", Write: true, Domains: []string{"shop.example"},
		Tables: []string{"aliases"}})
	r.shows(true, "remain responsible", "/domains/remove?name=shop.example")
	if page := r.shows(true, "shop.example", "/domains"); strings.Contains(page, "name=example.com") {
		t.Errorf("a delegate sees another domain: %s", page)
	}
	r.token = admin

	r.put("aliases", "a@sub.shop.example", "bob@example.com")
	const removal = "/domains/remove?name=shop.example"
	preview = r.shows(true, "would delete 4 entries", removal)
	r.put("aliases", "late@shop.example", "bob@example.com")
	preview = r.send(412, "would delete 5 entries", removal, hidden(preview)...)
	done := r.send(303, "You deleted 5 entries", removal, hidden(preview, "problems", "on", "tokens", "on")...)
	r.hasValue("domains", "shop.example", "")
	r.hasValue("aliases", "late@shop.example", "")
	r.hasValue("aliases", "a@sub.shop.example", "bob@example.com")

	undo := undoLink(t, done)
	r.send(303, "Undone.", undo, hidden(r.send(200, "To be undone: 5 entries", undo))...)
	r.shows(true, "Accepted for bob@example.com", "/?address=late@shop.example")
}

// TestConsole_DeleteSelection ensures that exactly the ticked rows, or the matches that the preview has shown, are deleted.
func TestConsole_DeleteSelection(t *testing.T) {
	simulate(t, testConsoleDeleteSelection)
}

func testConsoleDeleteSelection(t *testing.T) {
	_, r := newDesk(t, "")
	var text strings.Builder
	for i := range 3 * pageSize {
		fmt.Fprintf(&text, "old%d@x.example OK\nnew%d@x.example OK\nkept%d@x.example OK\n", i, i, i)
	}
	r.wants(200, "", "PUT", "/v1/tables/list", text.String())
	const path = "/tables/list/delete"
	selector := func(key string) string { return base64.RawURLEncoding.EncodeToString([]byte(key)) }

	r.send(422, "No entry is selected", path)
	preview := r.send(200, "would delete 2 entries", path, "selected", selector("new1@x.example"), "selected", selector("new2@x.example"))
	r.send(303, "448 entries", path, hidden(preview)...)

	preview = r.send(200, "would delete 150 entries", path, "all", "on", "q", "OLD")
	r.put("list", "older@x.example", "OK")
	preview = r.send(412, "would delete 151 entries", path, hidden(preview)...)
	r.send(303, "298 entries", path, hidden(preview)...)

	preview = r.send(200, "deletes much of the table", path, "all", "on", "q", "x.example")
	r.send(422, "Nothing was saved", path, hidden(preview)...)
}

// TestConsole_CSV ensures that pasted cells are read with the columns that the preview shows, and that a download has the filter.
func TestConsole_CSV(t *testing.T) {
	simulate(t, testConsoleCSV)
}

func testConsoleCSV(t *testing.T) {
	_, r := newDesk(t, "")
	const path = "/tables/virtual/import"
	const cells = "Alias\tTarget\tBackup\tNote\nfair@example.com\ta@example.org\tb@example.org\t=HYPERLINK(1)\n"
	preview := r.send(422, `column 3 ("Backup") has addresses`, path, "text", cells)
	columns := []string{"column_key", "1", "column_value", "3", "column_note", "4"}
	preview = r.send(200, `Not read: column 2 ("Target") with addresses`, path, hidden(preview, columns...)...)
	r.send(412, "edited the form", path, hidden(preview, append(columns, "more_values", "2")...)...)
	r.send(303, "Saved.", path, hidden(preview, columns...)...)

	_, file, _ := r.do("GET", "/tables/virtual/download?format=csv&q=hyperlink", "")
	if file != "key,value,note,expires\nfair@example.com,b@example.org,'=HYPERLINK(1),\n" {
		t.Errorf("the download is %q", file)
	}
	r.send(200, "add 0, change 0 and remove 0", path, "text", file)
}

// TestConsole_CSVOptions ensures that the import form names the choice that settles a refusal, and has each of them.
func TestConsole_CSVOptions(t *testing.T) {
	simulate(t, testConsoleCSVOptions)
}

func testConsoleCSVOptions(t *testing.T) {
	local, r := newDesk(t, "")
	const path = "/tables/virtual/import"
	const cells = "Alias,Member 1,Member 2,Until\n" +
		"fair@example.com,a@example.org,b@example.org,01/02/2099\nfair@example.com,c@example.org,,01/02/2099\n"
	page := r.send(422, "Choose the columns", path, "text", cells)
	choices := []string{"column_key", "1", "column_value", "2", "more_values", "3", "column_expires", "4"}
	r.send(422, "Choose the order of dates", path, hidden(page, choices...)...)
	choices = append(choices, "dates", "month-first")
	r.send(422, "choose “Join their recipients”", path, hidden(page, choices...)...)
	choices = append(choices, "duplicates", "join")
	page = r.send(200, "add 1, change 0", path, hidden(page, choices...)...)
	r.send(303, "Saved.", path, hidden(page, choices...)...)
	r.hasValue("virtual", "fair@example.com", "a@example.org, b@example.org, c@example.org")

	emptyRules := tables.ImportOptions{Type: dict.TypeCIDR, MayBeEmpty: true}
	if _, err := local.operator.Import(t.Context(), "nets", emptyRules, opstest.Pairs()); err != nil {
		t.Fatal(err)
	}
	r.send(422, "Enter the result for all networks", "/tables/nets/import", "text", "192.0.2.0/24\n")
	r.send(200, "add 1, change 0", "/tables/nets/import", "text", "192.0.2.0/24\n", "value", "REJECT")
}

// TestConsole_HolidayForward ensures that a forward covers the alias until its last day has ended, with or without a copy.
func TestConsole_HolidayForward(t *testing.T) {
	simulate(t, testConsoleHolidayForward)
}

func testConsoleHolidayForward(t *testing.T) {
	_, r := newSiteDesk(t)
	const path, deputy = "/tables/aliases/forward", "anna.berg@example.com"
	lastDay := time.Now().Add(7 * dict.Day)
	end := time.Date(lastDay.Year(), lastDay.Month(), lastDay.Day(), 23, 59, 59, 0, time.Local)
	forward := func(address string, more ...string) []string {
		return append(more, "address", address, "to", deputy, "until", lastDay.Format(time.DateOnly))
	}

	r.send(422, "in the past", path, forward("bob@example.com", "until", "2020-01-01")...)
	asked := r.send(422, deputy+" would get the mail for info@example.com", path, forward("Bob@example.com", "keep_copy", "on")...)
	const afterwards = "The forward then ends, and mail for bob@example.com goes only to that address again."
	r.send(303, afterwards, path, hidden(asked, forward("Bob@example.com", "keep_copy", "on", "shares", "on")...)...)
	r.hasValue("aliases", "bob@example.com", "bob@example.com, "+deputy)
	r.wants(200, end.UTC().Format(time.RFC3339), "GET", entryPath("aliases", "bob@example.com"), "")

	asked = r.send(422, "Mail for bob@example.com and its lists would not change", path, forward("info@example.com")...)
	page := r.send(303, "It then returns to bob@example.com", path, hidden(asked, forward("info@example.com", "mailbox", "on")...)...)
	r.hasValue("aliases", "info@example.com", deputy)
	r.send(422, "info@example.com: "+deputy+", until ", path, forward("info@example.com", "keep_copy", "on")...)
	r.shows(true, "2 matches", "/tables/aliases?show=temporary")

	r.send(303, "Saved.", "/tables/aliases/entry?exact&key=info@example.com", hidden(page, "do", "end")...)
	r.hasValue("aliases", "info@example.com", "bob@example.com")
}

// TestConsole_ChangeLog ensures that the log and its export have tokens for administrators only, and never a token's hash.
func TestConsole_ChangeLog(t *testing.T) {
	simulate(t, testConsoleChangeLog)
}

func testConsoleChangeLog(t *testing.T) {
	local, r := newDesk(t, "")
	r.send(303, "Saved.", "/tables/t/entry", "key", "k", "value", "=1+1", "note", "why")
	r.send(200, "ada", "/people", "name", "ada")
	r.send(200, "no longer works", "/people/revoke?name=ada")

	for _, text := range []string{"created the token ada", "revoked the token ada"} {
		r.shows(true, text, "/changes")
	}
	_, file, _ := r.do("GET", "/changes/download?by=desk", "")
	if strings.Count(file, "ada") != 2 || !strings.Contains(file, "'=1+1") || !strings.Contains(file, "why") || strings.Contains(file, "hash") {
		t.Errorf("the export is %s", file)
	}

	r.token = token(t, local, api.Token{Name: "reader"})
	r.shows(false, "token ada", "/changes")
	r.shows(false, "ada", "/changes/download")
}
