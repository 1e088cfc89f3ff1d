package server

import (
	"fmt"
	"html"
	"regexp"
	"strings"
	"testing"
	"time"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/tables"
)

const annaHasLeft = "desk recorded that " + anna + " has left"

// departWithForward lets anna leave, with a forward to bob, and returns the page after it.
func (r *remote) departWithForward() string {
	r.t.Helper()
	return r.depart("outcome", "forward", "successor", "bob@example.com", "until", "2099-01-08")
}

// reads ensures that the unfolded text of a page has some phrases, and returns that text.
func (r *remote) reads(path string, phrases ...string) string {
	r.t.Helper()
	_, page, _ := r.do("GET", path, "")
	text := html.UnescapeString(unfoldedText(page))
	for _, phrase := range phrases {
		if !strings.Contains(text, phrase) {
			r.t.Errorf("%s lacks %q: %s", path, phrase, text)
		}
	}
	return text
}

// TestConsole_HistoryOfDeparture ensures that each page says who has left, who gets the mail and until when, as far as its reader may know.
func TestConsole_HistoryOfDeparture(t *testing.T) {
	simulate(t, testConsoleHistoryOfDeparture)
}

func testConsoleHistoryOfDeparture(t *testing.T) {
	local, r := newSiteDesk(t)
	addAnna(r)
	change := strings.Replace(undoLink(t, r.departWithForward()), "undo", "change", 1)
	for _, path := range []string{"/", "/changes", "/changes?q=bob", "/changes?table=recipients", change, "/person?address=" + anna,
		"/person?address=bob@example.com", "/tables/aliases/entry?key=" + anna, "/tables/recipients/entry?key=" + anna} {
		text := r.reads(path, annaHasLeft, "bob@example.com gets the mail until 8 Jan 2099.")
		if strings.Contains(text, "Added: "+anna) {
			t.Errorf("%s presents the address as new: %s", path, text)
		}
	}

	r.as(local, api.Token{Name: "mailboxes", Tables: []string{"recipients"}}).shows(false, "2099", "/changes")
	r.as(local, api.Token{Name: "tenant", Domains: []string{"other.example"}}).shows(false, "anna", "/changes")
}

// TestConsole_HistoryOfRename ensures that a change of name reads as one, and that its undo does not.
func TestConsole_HistoryOfRename(t *testing.T) {
	simulate(t, testConsoleHistoryOfRename)
}

func testConsoleHistoryOfRename(t *testing.T) {
	_, r := newSiteDesk(t)
	addAnna(r)
	const renamed = "desk renamed " + anna + " to anna.lind@example.com"
	preview := r.send(200, "", "/name-change", "address", anna, "new_address", "anna.lind@example.com")
	undo := undoLink(t, r.send(303, "Saved.", "/name-change", hidden(preview)...))
	for _, path := range []string{"/changes", "/person?address=" + anna, "/person?address=anna.lind@example.com"} {
		if text := r.reads(path, renamed); strings.Contains(text, "Added: anna.") {
			t.Errorf("%s presents an address as new: %s", path, text)
		}
	}
	r.send(303, "Undone.", undo, hidden(r.send(200, "", undo))...)
	if text := r.reads("/changes", "by an undo"); strings.Count(text, "desk renamed") != 1 || strings.Contains(text, "has left") {
		t.Errorf("the undo reads as an event: %s", text)
	}
}

// TestConsole_TraceAfterExpiry ensures that the trace names the decision that has ended an address, and not the expiry of its forward.
func TestConsole_TraceAfterExpiry(t *testing.T) {
	simulate(t, testConsoleTraceAfterExpiry)
}

func testConsoleTraceAfterExpiry(t *testing.T) {
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, hosttest.SiteMainCF, hosttest.SiteMasterCF)})
	n := opstest.NewNode(t, nil)
	for _, table := range []string{"transport", "access", "clients", "headers", "aliases"} {
		opstest.Import(t, n, table, opstest.Pairs())
	}
	opstest.Import(t, n, "domains", opstest.Pairs("example.com", "OK"))
	opstest.Import(t, n, "recipients", opstest.Pairs(anna, "OK", "bob@example.com", "OK"))
	local, r := serveRemote(t, n, func(opts *serverOptions) { opts.Postfix = host })
	r.token = token(t, local, api.Token{Name: "desk", Write: true})
	addAnna(r)
	r.wants(200, "", "PUT", entryPath("aliases", "fair@example.com"), `{"value":"bob@example.com","expires":"1h"}`)
	r.departWithForward()
	expireAliases(t, n)

	r.reads("/?address=fair@example.com", "had a temporary entry in aliases, which expired")
	for _, address := range []string{anna, "ab@example.com"} {
		r.reads("/?address="+address, "Rejected", annaHasLeft, "A forward to bob@example.com was set until 8 Jan 2099.")
	}
	undo := undoLink(t, r.shows(false, "was deleted", "/?address="+anna))
	preview := r.send(200, "", undo)
	fields := hidden(preview)
	for question := range strings.FieldsSeq(questionsOf(preview)) {
		fields = append(fields, question, "on")
	}
	r.send(303, "Undone.", undo, fields...)
	r.hasValue("recipients", anna, "OK")
	r.shows(false, "has left", "/?address="+anna)
}

// TestConsole_TraceUnderCatchAll ensures that the trace names a departure although a catch-all makes Postfix accept the mail at first.
func TestConsole_TraceUnderCatchAll(t *testing.T) {
	simulate(t, testConsoleTraceUnderCatchAll)
}

func testConsoleTraceUnderCatchAll(t *testing.T) {
	_, r := newSiteDesk(t)
	addAnna(r)
	r.put("aliases", "@example.com", "bob@example.com")
	r.departWithForward()
	r.wants(200, "", "DELETE", entryPath("aliases", anna)+"?temporary", "")
	r.reads("/?address="+anna, "then bounces", annaHasLeft)
}

// expireAliases ends all temporary aliases, as the leader would in the year 2100.
func expireAliases(t *testing.T, n tables.Node) {
	t.Helper()
	expiry := &fsm.ExpireItems{Table: "aliases", Now: time.Date(2100, time.January, 1, 0, 0, 0, 0, time.UTC).Unix()}
	if _, err := n.Apply(t.Context(), &fsm.Command{Origin: fsm.Origin{Way: fsm.WayExpiry}, Body: expiry}); err != nil {
		t.Fatal(err)
	}
}

// TestConsole_UndoOfPart ensures that the undo of one entry of a departure asks first, also somebody who sees only that entry.
func TestConsole_UndoOfPart(t *testing.T) {
	simulate(t, testConsoleUndoOfPart)
}

func testConsoleUndoOfPart(t *testing.T) {
	local, r := newSiteDesk(t)
	fields := []string{"address", anna, "outcome", "forward", "successor", "bob@example.com", "until", "2099-01-08"}
	r.send(303, "Saved.", "/departure", hidden(r.send(200, "", "/departure", fields...), fields...)...)
	page := r.shows(true, "Part of a larger change", "/tables/aliases/entry?key="+anna)
	undo := html.UnescapeString(regexp.MustCompile(`/tables/aliases/undo[^"]*`).FindString(page))

	limited := r.as(local, api.Token{Name: "limited", Write: true, Tables: []string{"aliases"}})
	if asked := limited.send(422, "part of a larger change", undo); strings.Contains(asked, "has left") {
		t.Errorf("a token learns of the hidden mailbox: %s", asked)
	}
	asked := r.send(422, "part of a larger change", undo)
	if !strings.Contains(unfoldedText(asked), annaHasLeft) || !strings.Contains(asked, "Show the whole change") {
		t.Errorf("the question does not name the departure: %s", asked)
	}
	r.hasValue("aliases", anna, "bob@example.com")
	r.send(303, "Undone.", undo, hidden(asked, "part", "on")...)
	r.hasValue("aliases", anna, "")
}

// TestConsole_EndHolidayNow ensures that one click ends the holiday forward of a mailbox, on its own page and on the person's.
func TestConsole_EndHolidayNow(t *testing.T) {
	simulate(t, testConsoleEndHolidayNow)
}

func testConsoleEndHolidayNow(t *testing.T) {
	local, r := newSiteDesk(t)
	r.put("aliases", "team@example.com", anna+", eve@far.example")
	const entry, person = "/tables/aliases/entry?exact&key=" + anna, "/person?address=" + anna
	reader := r.as(local, api.Token{Name: "reader"})
	for path, afterwards := range map[string]string{entry: "There is no entry", person: "has no forward of its own"} {
		for _, recipients := range []string{"bob@example.com", anna + ", bob@example.com"} {
			r.wants(200, "", "PUT", entryPath("aliases", anna), fmt.Sprintf(`{"value":%q,"expires":"7d"}`, recipients))
			reader.shows(false, "End it now", path)
			r.shows(false, "Delete the alias", path)
			r.send(303, afterwards, entry, hidden(r.shows(true, "End it now", path), "do", "end")...)
			r.hasValue("aliases", anna, "")
			r.shows(false, "End it now", path)
		}
	}
}

// TestConsole_ArrivalDuringForward ensures that the refusal of a departed person's address names the forward, whose end lifts it.
func TestConsole_ArrivalDuringForward(t *testing.T) {
	simulate(t, testConsoleArrivalDuringForward)
}

func testConsoleArrivalDuringForward(t *testing.T) {
	_, r := newSiteDesk(t)
	addAnna(r)
	page := r.departWithForward()
	const obstacle = "is still forwarded to bob@example.com until 8 Jan 2099"
	r.send(409, obstacle, "/arrival", "address", anna)
	r.send(409, obstacle, "/arrival", "address", "kim@example.com", "aliases", "ab@example.com")
	r.send(409, "already in use", "/arrival", "address", "team@example.com")
	r.send(303, "Saved.", "/tables/aliases/entry?exact&key="+anna, hidden(page, "do", "end")...)
	r.send(303, "Saved.", "/arrival", hidden(r.send(200, "", "/arrival", "address", anna))...)
}

// TestConsole_TasksSkipLastTables ensures that the tasks for people and domains write nothing into the empty tables that a migration
// appends, even if the caller may change no other table of that parameter.
func TestConsole_TasksSkipLastTables(t *testing.T) {
	simulate(t, testConsoleTasksSkipLastTables)
}

func testConsoleTasksSkipLastTables(t *testing.T) {
	const mainCF = `virtual_alias_maps = inline:{x@example.com=bob@example.com}, proxy:raft:last_virtual_alias
relay_recipient_maps = inline:{bob@example.com=OK}, proxy:raft:last_relay_recipient`
	_, r := newSiteDeskWith(t, mainCF, "last_virtual_alias", "last_relay_recipient")
	r.send(409, "can list the mailbox", "/arrival", "address", "kim@example.com")
	r.send(409, "needs a table of aliases", "/arrival", "address", "kim@example.com", "to", "bob@example.com")
	r.send(409, "needs a table of aliases", "/name-change", "address", "bob@example.com", "new_address", "rob@example.com")
	r.send(409, "needs a table of aliases", "/departure", "address", "bob@example.com", "outcome", "forward", "successor", "a@far.example",
		"until", "2099-01-08")
	r.send(409, "needs a table of aliases", "/domains/new", "class", "relay_domains", "name", "shop.example", "postmaster", "bob@example.com")
	r.shows(false, "Accept mail for any address", "/domains/new")
	for _, path := range []string{"/", "/person?address=bob@example.com", "/domain?name=example.com"} {
		r.shows(false, "/tables/last_", path)
	}
}
