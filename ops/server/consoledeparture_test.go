package server

import (
	"strings"
	"testing"

	"postraft/ops/api"
)

const annasEntry = "/tables/aliases/entry?exact&key=" + anna

// annasAddresses returns the addresses that anna's departure forwards.
func annasAddresses() []string {
	return []string{anna, "a@example.com", "ab@example.com", "jobs@example.com"}
}

// forwardsAnna ensures that the entries of all of anna's addresses have a text in the API. An empty text stands for no entry.
func (r *remote) forwardsAnna(text string) {
	r.t.Helper()
	status := 200
	if text == "" {
		status = 404
	}
	for _, address := range annasAddresses() {
		r.wants(status, text, "GET", entryPath("aliases", address), "")
	}
}

// confirm sends a form, and then confirms its preview with all questions. It returns the page after it.
func (r *remote) confirm(path string, fields ...string) string {
	r.t.Helper()
	preview := r.send(200, "", path, append([]string{"preview", ""}, fields...)...)
	for question := range strings.FieldsSeq(questionsOf(preview)) {
		fields = append(fields, question, "on")
	}
	return r.send(303, "", path, hidden(preview, fields...)...)
}

// newDepartedDesk returns a desk on which anna and kim have left, with the same successor and the same last day.
func newDepartedDesk(t *testing.T) (*localClient, *remote) {
	local, r := newSiteDesk(t)
	addAnna(r)
	r.put("recipients", "kim@example.com", "OK")
	r.confirm("/departure", "address", "kim@example.com", "outcome", "forward", "successor", "bob@example.com", "until", "2099-01-08")
	r.departWithForward()
	return local, r
}

// TestConsole_EndDeparture ensures that "End it now" ends the forwards for all addresses of a person, and for nobody else's.
func TestConsole_EndDeparture(t *testing.T) {
	t.Parallel()
	removeNotes := func(r *remote) {
		for _, address := range annasAddresses() {
			r.wants(200, "", "PUT", entryPath("aliases", address), `{"value":"bob@example.com","expires":"2099-01-08T12:00:00Z","note":""}`)
		}
	}
	for name, test := range map[string]struct {
		prepare func(*remote)
		page    string
		key     string // of the entry to which the button leads
	}{
		"on the person's page": {page: "/person?address=" + anna, key: anna},
		"on an alias's page":   {page: "/person?address=ab@example.com", key: anna},
		"on the entry's page":  {page: annasEntry, key: anna},
		"without notes":        {prepare: removeNotes, page: "/person?address=" + anna, key: anna},
		"after a command has ended the main address": {
			prepare: func(r *remote) { r.wants(200, "", "DELETE", entryPath("aliases", anna), "") },
			page:    "/person?address=" + anna,
			key:     "a@example.com",
		},
	} {
		simulateSubtest(t, name, func(t *testing.T) {
			_, r := newDepartedDesk(t)
			if test.prepare != nil {
				test.prepare(r)
			}
			page := r.shows(true, "a@example.com, ab@example.com, jobs@example.com", test.page)
			r.send(303, "Saved.", "/tables/aliases/entry?exact&key="+test.key, hidden(page, "do", "end")...)
			r.forwardsAnna("")
			r.hasValue("aliases", "kim@example.com", "bob@example.com")
			r.reads("/changes", "forwards in aliases", "Forward ended: ")
		})
	}
}

// TestConsole_DepartureWithoutHistory ensures that the notes alone link the forwards, and that one which leads elsewhere has its own box.
func TestConsole_DepartureWithoutHistory(t *testing.T) {
	simulate(t, testConsoleDepartureWithoutHistory)
}

func testConsoleDepartureWithoutHistory(t *testing.T) {
	_, r := newSiteDesk(t)
	for address, successor := range map[string]string{"kim": "bob", "k": "bob", "press": "anna.berg"} {
		forward := `{"value":"` + successor + `@example.com","expires":"7d","note":"Departure of kim@example.com"}`
		r.wants(200, "", "PUT", entryPath("aliases", address+"@example.com"), forward)
	}
	page := r.shows(true, "The mail for kim@example.com, k@example.com is", "/person?address=kim@example.com")
	r.send(303, "The mail for press@example.com is", "/tables/aliases/entry?exact&key=kim@example.com", hidden(page, "do", "end")...)
	r.hasValue("aliases", "k@example.com", "")
}

// TestConsole_ChangeDeparture ensures that each form which can change the end or the successor does so for all addresses.
func TestConsole_ChangeDeparture(t *testing.T) {
	simulate(t, testConsoleChangeDeparture)
}

func testConsoleChangeDeparture(t *testing.T) {
	_, r := newDepartedDesk(t)
	edit := func(path string, fields ...string) {
		r.send(303, "Saved.", path, hidden(r.shows(true, "", path), fields...)...)
	}
	edit(annasEntry, "expires", "2098-03-15 12:00")
	r.forwardsAnna("2098-03-1")
	edit(annasEntry, "value", "erin@far.example")
	r.forwardsAnna("erin@far.example")
	r.confirm("/tables/aliases/forward", "address", anna, "to", "bob@example.com", "until", "2097-05-15", "note", "")
	r.forwardsAnna("2097-05-1")
	r.confirm("/departure", "address", anna, "outcome", "forward", "successor", "bob@example.com", "until", "2096-07-15")
	r.forwardsAnna("2096-07-1")

	edit("/tables/aliases/entry?exact&key=jobs@example.com", "expires", "2095-09-15 12:00")
	r.reads("/person?address="+anna, "until 15 Jul 2096", "jobs@example.com (until 15 Sep 2095")
	r.confirm("/departure", "address", anna, "outcome", "reject")
	r.forwardsAnna("")
	r.wants(200, "2099-01-0", "GET", entryPath("aliases", "kim@example.com"), "")
}

// TestConsole_ForwardBox ensures that the box tells a holiday from a departure, and says what happens afterwards, also to a reader.
func TestConsole_ForwardBox(t *testing.T) {
	simulate(t, testConsoleForwardBox)
}

func testConsoleForwardBox(t *testing.T) {
	local, r := newSiteDesk(t)
	addAnna(r)
	reader := r.as(local, api.Token{Name: "reader"})
	undo := undoLink(t, r.departWithForward())
	reader.reads("/person?address="+anna, "Departure.", "The forward then ends, and the mail is rejected.")

	r.confirm(undo)
	r.confirm("/tables/aliases/forward", "address", anna, "to", "bob@example.com", "until", "2099-01-08")
	reader.reads("/person?address="+anna, "Holiday forward.", "goes to "+anna+" and anna@private.example.")
	r.wants(200, "", "PUT", entryPath("aliases", "fair@example.com"), `{"value":"bob@example.com","expires":"7d"}`)
	reader.reads("/person?address=fair@example.com", "Temporary address.", "the mail is rejected")
}

// TestConsole_UndoneDepartureNamesLists ensures that the confirmation names each list that was edited since, and no other.
func TestConsole_UndoneDepartureNamesLists(t *testing.T) {
	simulate(t, testConsoleUndoneDepartureNamesLists)
}

func testConsoleUndoneDepartureNamesLists(t *testing.T) {
	_, r := newSiteDesk(t)
	for _, list := range []string{"edited", "rejoined", "untouched"} {
		r.put("aliases", list+"@example.com", "bob@example.com, "+anna)
	}
	undo := undoLink(t, r.confirm("/departure", "address", anna, "outcome", "reject"))
	r.put("aliases", "edited@example.com", "bob@example.com, eve@far.example")
	r.put("aliases", "rejoined@example.com", "eve@far.example, "+anna)
	if done := unfoldedText(r.confirm(undo)); !strings.Contains(done, anna+" has not rejoined edited@example.com.") {
		t.Errorf("the confirmation is: %s", done)
	}
}

// TestConsole_HistoryOfWorkingAddress ensures that no page reports an address as deleted while it works.
func TestConsole_HistoryOfWorkingAddress(t *testing.T) {
	simulate(t, testConsoleHistoryOfWorkingAddress)
}

func testConsoleHistoryOfWorkingAddress(t *testing.T) {
	_, r := newSiteDesk(t)
	const kim, entry = "kim@example.com", "/tables/aliases/entry?exact&key=kim@example.com"
	r.put("transport", kim, "error:5.1.1 User unknown")
	r.confirm("/arrival", "address", kim, "aliases", "k@example.com", "lists", "info@example.com")
	r.confirm("/arrival", "address", "lea@example.com", "to", "lea@far.example")
	r.confirm("/tables/aliases/forward", "address", kim, "to", "bob@example.com", "until", "7d")
	r.send(303, "Saved.", entry, hidden(r.shows(true, "", entry), "do", "end")...)
	r.put("aliases", kim, "kim@far.example, "+kim)
	r.wants(200, "", "DELETE", entryPath("aliases", kim), "")

	r.reads("/changes", "desk added a new person, "+kim, "Other addresses: k@example.com.", "desk added a new person: lea@example.com",
		"desk ended a forward in aliases: "+kim, "removed the entry for an existing address from aliases")
	for _, path := range []string{"/", "/changes", "/person?address=" + kim, "/?address=" + kim, "/tables/transport/entry?key=" + kim} {
		if text := r.reads(path); strings.Contains(text, "deleted an") || strings.Contains(text, "Deleted") || strings.Contains(text, "was deleted") {
			t.Errorf("%s reports a deletion: %s", path, text)
		}
	}
}

// TestConsole_HistoryOfOutsideMailbox ensures that the end of a forward is no deletion if a table outside postraft has the mailbox.
func TestConsole_HistoryOfOutsideMailbox(t *testing.T) {
	simulate(t, testConsoleHistoryOfOutsideMailbox)
}

func testConsoleHistoryOfOutsideMailbox(t *testing.T) {
	const kim, lea = "kim@example.com", "lea@example.com"
	_, r := newSiteDeskWith(t, "relay_recipient_maps = proxy:raft:recipients inline:{"+kim+"=OK}")
	for _, address := range []string{kim, lea} {
		r.put("aliases", address, "bob@example.com")
		r.wants(200, "", "DELETE", entryPath("aliases", address), "")
	}
	r.reads("/changes", "removed the entry for an existing address from aliases: "+kim, "deleted an entry of aliases: "+lea)

	// Lea's address did end, and a later entry does not change that.
	r.put("aliases", lea, "bob@example.com")
	r.reads("/changes", "deleted an entry of aliases: "+lea)
}
