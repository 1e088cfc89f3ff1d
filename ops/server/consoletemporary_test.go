package server

import (
	"strings"
	"testing"
)

// TestConsole_ForwardInDecidingTable ensures that a holiday forward takes effect whichever table of aliases has the address.
func TestConsole_ForwardInDecidingTable(t *testing.T) {
	simulate(t, testConsoleForwardInDecidingTable)
}

func testConsoleForwardInDecidingTable(t *testing.T) {
	_, r := newDesk(t, "virtual_alias_maps = proxy:raft:virtual, proxy:raft:later")
	r.wants(200, "", "PUT", "/v1/tables/later", "abuse@example.com desk@example.org\n")
	for table, address := range map[string]string{"later": "ann@example.com", "virtual": "abuse@example.com"} {
		r.send(303, "Saved.", "/tables/"+table+"/forward", "address", address, "to", "eve@example.org", "until", "7d", "keep_copy", "on")
	}
	r.hasValue("virtual", "ann@example.com", "ann@example.org, eve@example.org")
	r.hasValue("virtual", "abuse@example.com", "desk@example.org, eve@example.org")
	r.shows(true, "virtual/forward", "/")
}

// TestConsole_DeleteTemporary ensures that deleting from the list of temporary entries spares the permanent values, and that an
// entry counts once.
func TestConsole_DeleteTemporary(t *testing.T) {
	simulate(t, testConsoleDeleteTemporary)
}

func testConsoleDeleteTemporary(t *testing.T) {
	_, r := newDesk(t, "")
	r.wants(200, "", "PUT", entryPath("virtual", "ann@example.com"), `{"value":"eve@example.org","expires":"1h"}`)
	const path = "/tables/virtual/delete"
	r.send(200, "would delete 2 entries", path, "all", "on", "domain", "example.com")
	preview := r.send(200, "would change 1 entry", path, "all", "on", "show", "temporary")
	r.send(303, "Saved.", path, hidden(preview)...)
	r.hasValue("virtual", "ann@example.com", "ann@example.org")
}

// TestConsole_EndDate ensures that an expiry on an unchanged entry can end that entry, and is never saved without effect.
func TestConsole_EndDate(t *testing.T) {
	simulate(t, testConsoleEndDate)
}

func testConsoleEndDate(t *testing.T) {
	_, r := newDesk(t, "")
	r.wants(200, "", "PUT", "/v1/tables/nets?type=cidr", "192.0.2.0/24 OK\n10.0.0.0/8 OK\n")
	for path, afterwards := range map[string]string{
		"/tables/virtual/entry?exact&key=ann@example.com": "The forward then ends",
		"/tables/nets/entry?exact&key=192.0.2.0/24":       "This entry is then deleted",
	} {
		form := r.shows(true, "Delete it when it expires", path)
		form = r.send(422, "would return to the same value", path, hidden(form, "expires", "7d")...)
		r.send(303, afterwards, path, hidden(form, "final", "on")...)
	}
	if editor := r.shows(true, "10.0.0.0/8", "/tables/nets/import"); strings.Contains(editor, "192.0.2.0") {
		t.Errorf("the editor has a temporary rule: %s", editor)
	}
}

// TestConsole_NewerDetails ensures that an import warns before it reverts a colleague's note or brings back a forward.
func TestConsole_NewerDetails(t *testing.T) {
	simulate(t, testConsoleNewerDetails)
}

func testConsoleNewerDetails(t *testing.T) {
	_, r := newDesk(t, "")
	ann, bob := entryPath("virtual", "ann@example.com"), entryPath("virtual", "bob@example.com")
	r.wants(200, "", "PUT", ann, `{"value":"eve@example.org","expires":"1h"}`)
	r.wants(200, "", "PUT", bob, `{"value":"bob@example.org","note":"first"}`)
	_, downloaded, header := r.do("GET", "/tables/virtual/download?format=csv", "")
	r.cookie, _, _ = strings.Cut(header.Get("Set-Cookie"), ";")
	r.wants(200, "", "DELETE", ann+"?temporary", "")
	r.wants(200, "", "PUT", bob, `{"value":"bob@example.org","note":"second"}`)

	preview := r.send(200, "add 1, change 1", "/tables/virtual/import", "text", downloaded)
	r.send(200, "add 0, change 0", "/tables/virtual/import", hidden(preview, "preview", "keep", "column_key", "1", "column_value", "2",
		"column_note", "3", "column_expires", "4")...)
}

// TestConsole_TwoDoubts ensures that the form for one entry confirms an implausible key and a problem separately.
func TestConsole_TwoDoubts(t *testing.T) {
	simulate(t, testConsoleTwoDoubts)
}

func testConsoleTwoDoubts(t *testing.T) {
	_, r := newSiteDesk(t)
	const path = "/tables/aliases/entry"
	page := r.send(422, "I accept these problems", path, "key", "w w@example.com", "value", "nobody@example.com")
	r.send(422, "does not look like", path, hidden(page, "sure", "on")...)
	r.send(422, "does not look like", path, hidden(page, "problems", "on")...)
	r.send(303, "Saved.", path, hidden(page, "sure", "on", "problems", "on")...)
}
