package server

import (
	"strings"
	"testing"

	"postraft/ops/api"
)

const (
	membershipPath = "/person/lists"
	notAList       = "and not a list" // is part of the refusal to join a person
)

// TestConsole_LastMember ensures that the only member of a list stays on it, and that the page says why and offers to delete the list.
func TestConsole_LastMember(t *testing.T) {
	simulate(t, testConsoleLastMember)
}

func testConsoleLastMember(t *testing.T) {
	r := newTwinDesk(t)
	const list = "legal@example.com"
	page := r.send(409, "is the last member", membershipPath, "list", list, "address", "dora@example.com", "leave", "aliases", "from_list", "on")
	if !strings.Contains(page, "tables/aliases/entry?key=legal%40example.com") {
		t.Errorf("the page has no link to the entry of the list: %s", page)
	}
	r.hasValue("aliases", list, "dora@example.com")

	// A temporary member does not count, because the list would vanish at the expiry.
	r.wants(200, "", "PUT", entryPath("aliases", list), `{"value":"dora@example.com, eve@example.com","expires":"7d"}`)
	r.send(409, "is the last member", membershipPath, "list", list, "address", "dora@example.com", "leave", "aliases")
}

// TestConsole_MistypedMember ensures that whatever was typed returns in a field, where it can be corrected.
func TestConsole_MistypedMember(t *testing.T) {
	simulate(t, testConsoleMistypedMember)
}

func testConsoleMistypedMember(t *testing.T) {
	r := newTwinDesk(t)
	for _, typed := range []string{"", "eve", "eve@example.com, carl@example.com", "evve@example.com"} {
		field := `<input id="address" name="address" value="` + typed + `"`
		r.send(422, field, membershipPath, "list", "sales@example.com", "address", typed, "from_list", "on")
	}
	r.send(422, `<input id="list" name="list" value="sales"`, membershipPath, "list", "sales", "address", "eve@example.com")
}

// TestConsole_InternalList ensures that a list is marked as rejected only if the site's own users cannot write to it either.
func TestConsole_InternalList(t *testing.T) {
	simulate(t, testConsoleInternalList)
}

func testConsoleInternalList(t *testing.T) {
	const mainCF = `mynetworks = 192.0.2.0/24
proxy_read_maps = $virtual_alias_maps $relay_domains $relay_recipient_maps $transport_maps $header_checks
  proxy:raft:clients proxy:raft:access proxy:raft:inhouse
smtpd_sasl_auth_enable = yes
smtpd_recipient_restrictions = check_recipient_access proxy:raft:inhouse
smtpd_restriction_classes = insiders, users, colleagues, members
users = permit_sasl_authenticated, reject
colleagues = check_sender_access inline:{example.com=OK}, reject
members = check_sender_access inline:{bob@example.com=OK}, reject`
	_, r := newSiteDeskWith(t, mainCF, "inhouse")
	r.put("aliases", "board@example.com", "bob@example.com, "+anna)

	for _, rule := range []string{"insiders", "users", "colleagues", "members", "REJECT"} {
		r.put("inhouse", "board@example.com", rule)
		isClosed := rule == "REJECT"
		for _, path := range []string{"/person?address=board@example.com", "/tables/aliases/entry?key=board@example.com"} {
			r.shows(isClosed, "verdict bad", path)
			r.shows(!isClosed, "Accepted from internal senders only", path)
		}
	}
}

// TestConsole_ListWithExpiry ensures that a temporary list has the page of a list, and keeps its expiry when its members change.
func TestConsole_ListWithExpiry(t *testing.T) {
	simulate(t, testConsoleListWithExpiry)
}

func testConsoleListWithExpiry(t *testing.T) {
	r := newTwinDesk(t)
	const list = "fair@example.com"
	const temporary = `{"value":"bob@example.com, dora@example.com","expires":"2099-01-31T12:00:00Z"}`
	r.wants(200, "", "PUT", entryPath("aliases", list), temporary)
	r.shows(false, "is leaving", "/person?address="+list)
	r.send(303, "Remove eve@example.com", membershipPath, "list", list, "address", "eve@example.com", "from_list", "on")
	r.send(303, "Members of this list", membershipPath, "list", list, "address", "bob@example.com", "leave", "aliases", "from_list", "on")
	r.hasValue("aliases", list, "dora@example.com, eve@example.com")
	r.wants(200, "2099-01-31", "GET", entryPath("aliases", list), "")

	// The same entry for somebody with a mailbox is a holiday forward.
	r.wants(200, "", "PUT", entryPath("aliases", "eve@example.com"), temporary)
	r.shows(true, "is leaving", "/person?address=eve@example.com")
}

// TestConsole_SearchTellsPeopleFromLists ensures that the search shows neither a list nor an unknown address as a person.
func TestConsole_SearchTellsPeopleFromLists(t *testing.T) {
	simulate(t, testConsoleSearchTellsPeopleFromLists)
}

func testConsoleSearchTellsPeopleFromLists(t *testing.T) {
	r := newTwinDesk(t)
	r.shows(true, "<span>List</span>", "/search?q=sales")
	r.shows(false, "<span>List</span>", "/search?q=dora")
	r.shows(true, "People and lists", "/search?q=dora@old.example")
	r.shows(false, "People and lists", "/search?q=nobody@example.com")
	r.shows(true, "No person or list", "/search?q=nobody@example.com")
}

// TestConsole_PersonAsList ensures that no caller can join a person whose mailbox is elsewhere, and that each is asked about her alias.
func TestConsole_PersonAsList(t *testing.T) {
	simulate(t, testConsolePersonAsList)
}

func testConsolePersonAsList(t *testing.T) {
	local, r := newSiteDesk(t)
	r.put("aliases", "jane@example.com", "u17@far.example")
	r.put("aliases", "sunny@example.com", "jane@example.com")
	r.put("aliases", "dave@example.com", "u18@far.example")
	const warning = "Somebody gains mail that may not be meant for them"
	for _, caller := range []*remote{
		r,
		r.as(local, api.Token{Name: "delegate", Write: true, Domains: []string{"example.com"}}),
		r.as(local, api.Token{Name: "limited", Write: true, Tables: []string{"aliases"}}),
	} {
		for list, want := range map[string]string{"jane@example.com": notAList, "sunny@example.com": warning} {
			caller.send(422, want, membershipPath, "address", "dave@example.com", "list", list)
			caller.send(422, want, membershipPath, "address", "bob@example.com", "list", list, "from_list", "on")
		}
	}
	r.send(422, notAList, "/arrival", "address", "kim@example.com", "lists", "jane@example.com")
	r.send(200, warning, "/arrival", "address", "kim@example.com", "lists", "sunny@example.com")
	r.hasValue("aliases", "jane@example.com", "u17@far.example")
}

// TestConsole_PersonAsListUntraced ensures that the question is also asked if a table that cannot be read keeps the mail from being traced.
func TestConsole_PersonAsListUntraced(t *testing.T) {
	simulate(t, testConsolePersonAsListUntraced)
}

func testConsolePersonAsListUntraced(t *testing.T) {
	local, r := newSiteDeskWith(t, "virtual_alias_maps = proxy:raft:aliases, proxy:raft:hidden", "hidden")
	r.put("aliases", "jane@example.com", "u17@far.example")
	r.put("hidden", "u17@far.example", "u17@store.example")
	r.put("hidden", "bob@example.com", "bob@store.example")
	r.put("aliases", "sunny@example.com", "jane@example.com")
	limited := r.as(local, api.Token{Name: "limited", Write: true, Tables: []string{"aliases"}})
	fields := []string{"address", "bob@example.com", "list", "sunny@example.com"}
	limited.send(422, "bob@example.com would get the mail for sunny@example.com", membershipPath, fields...)
}

// TestConsole_PersonWithEntryIsNoList ensures that nobody joins a person, whichever kind of alias that person has.
func TestConsole_PersonWithEntryIsNoList(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newTwinDesk(t)
		r.put("recipients", "support@example.com", "OK")
		r.put("aliases", "eve@example.com", "eve@example.com, home@far.example")
		r.put("aliases", "jane@example.com", "u17@far.example")
		r.put("aliases", "kim@example.com", "u18@far.example")
		for _, address := range []string{"dora@example.com", "jane@example.com", "support@example.com"} {
			r.save(forwardPath, "address", address, "to", anna, "until", "7d", "keep_copy", "on")
		}
		r.save("/departure", "address", "kim@example.com", "outcome", "forward", "successor", anna, "until", "7d")
		r.wants(200, "", "PUT", entryPath("aliases", "kim@example.com"), `{"value":"`+anna+`, eve@example.com","expires":"7d","note":"Departure of kim@example.com"}`)

		for _, user := range []string{"dora", "jane", "support", "eve", "carl", "kim"} {
			r.send(422, notAList, membershipPath, "address", colleague, "list", user+"@example.com")
		}
	})
}

// TestConsole_ListWithOneExternalMember ensures that a list stays a list, however it has lost its other members.
func TestConsole_ListWithOneExternalMember(t *testing.T) {
	t.Parallel()
	const list, guest = "chess@example.com", "guest@far.example"
	for name, shrink := range map[string]func(*remote){
		"a member leaves":  func(r *remote) { r.save(membershipPath, "address", anna, "list", list, "leave", "aliases") },
		"a member departs": func(r *remote) { r.save("/departure", "address", anna, "outcome", "reject") },
		"an edit":          func(r *remote) { r.put("aliases", list, guest) },
	} {
		simulateSubtest(t, name, func(t *testing.T) {
			_, r := newSiteDesk(t)
			r.put("aliases", list, anna+", "+guest)
			shrink(r)
			r.shows(true, "Members of this list", "/person?address="+list)
			r.shows(true, "<span>List</span>", "/search?q=chess")
			r.shows(false, "chess", "/persons")
			r.send(303, "Saved.", membershipPath, "address", colleague, "list", list, "from_list", "on")
		})
	}
}

// TestConsole_PersonWithOneExternalMailbox ensures that a person stays a person after a second recipient has come and gone.
func TestConsole_PersonWithOneExternalMailbox(t *testing.T) {
	simulate(t, func(t *testing.T) {
		_, r := newSiteDesk(t)
		for _, recipients := range []string{"u17@far.example", "u17@far.example, " + colleague, "u17@far.example"} {
			r.put("aliases", "jane@example.com", recipients)
		}
		r.shows(true, "is leaving", "/person?address=jane@example.com")
		r.put("aliases", "sales@example.com", "agent@far.example")
		r.shows(true, "Members of this list", "/person?address=sales@example.com")
	})
}
