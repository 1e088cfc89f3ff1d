package server

import (
	"strings"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/source/sourcesync"
)

const anna = "anna.berg@example.com"

// addAnna gives anna a private forward, further addresses, lists, and a colleague whom she stands in for.
func addAnna(r *remote) {
	r.wants(200, "", "PUT", "/v1/tables/aliases?merge", `
anna.berg@example.com anna.berg@example.com, anna@private.example
ab@example.com        Anna.Berg@example.com
a@example.com         ab@example.com
jobs@example.com      anna.berg@example.com
team@example.com      bob@example.com, a@example.com, anna.berg+team@example.com
board@example.com     bob@example.com, jobs@example.com
hanna@example.com     hanna.berg@x.example
`)
	r.wants(200, "", "PUT", entryPath("aliases", "info@example.com"), `{"value":"bob@example.com, anna.berg@example.com","expires":"1h"}`)
	r.wants(200, "", "PUT", entryPath("aliases", "team@example.com"), `{"value":"ab@example.com, eve@x.example","expires":"1h"}`)
}

// depart previews and confirms the departure of anna, and returns the page after it.
func (r *remote) depart(fields ...string) string {
	r.t.Helper()
	preview := r.send(200, "Remove "+anna, "/departure", append(fields, "address", anna)...)
	r.send(422, "These addresses end too", "/departure", hidden(preview, fields...)...)
	return r.send(303, "Saved.", "/departure", hidden(preview, append(fields, "others", "on")...)...)
}

// TestConsole_Person ensures that a name leads to a person, whose page sorts each alias into the right section.
func TestConsole_Person(t *testing.T) {
	simulate(t, testConsolePerson)
}

func testConsolePerson(t *testing.T) {
	local, r := newSiteDesk(t)
	addAnna(r)
	r.put("recipients", "joerg.mueller@example.com", "OK")
	r.wants(200, "", "PUT", entryPath("recipients", "u4711@example.com"), `{"value":"OK","note":"Eva Lind"}`)
	for text, user := range map[string]string{"anna+berg": "anna.berg", "BERG,+Anna": "anna.berg", "J%C3%B6rg+M%C3%BCller": "joerg.mueller",
		"lind+eva": "u4711", "nobody@example.com": "nobody"} {
		r.shows(true, "person?address="+user+"%40example.com", "/search?q="+text)
	}
	r.shows(false, "person?address", "/search?q=anna+lind")
	r.shows(false, "person?address", "/search?q=example.com")
	r.shows(true, "person?address=anna.berg", "/search?q=anna.berg")

	page := r.shows(true, "anna@private.example", "/person?address=Anna.Berg@example.com")
	for section, users := range map[string]string{"Forwards": "anna.berg", "Stands in for": "info", "Other addresses": "a ab jobs",
		"Lists": "board team"} {
		_, rest, _ := strings.Cut(page, "<h2>"+section+"</h2>")
		rest, _, _ = strings.Cut(rest, "<h2>")
		for user := range strings.FieldsSeq(users) {
			if !strings.Contains(rest, "key="+user+"%40") || strings.Count(rest, "key=") != len(strings.Fields(users)) {
				t.Errorf("%s should have %s: %s", section, users, rest)
			}
		}
	}
	if _, history, _ := strings.Cut(page, "<h2>History"); !strings.Contains(history, "key=jobs") || strings.Contains(history, "hanna") {
		t.Errorf("the history is %s", history)
	}
	r.shows(true, "key=hanna", "/changes?q=HANNA.berg")
	r.shows(false, "key=info", "/changes?q=HANNA.berg")
	r.shows(false, "team@", "/changes/download?q=hanna.berg")

	stranger := r.as(local, api.Token{Name: "other", Domains: []string{"other.example"}})
	stranger.shows(false, "key=", "/person?address="+anna)
	stranger.shows(false, "person?address", "/search?q=anna")
}

// TestConsole_DepartureRejects ensures that a departure ends all addresses, forwards and memberships, as one change that can be undone.
func TestConsole_DepartureRejects(t *testing.T) {
	simulate(t, testConsoleDepartureRejects)
}

func testConsoleDepartureRejects(t *testing.T) {
	_, r := newSiteDesk(t)
	addAnna(r)
	_, before, _ := r.do("GET", "/tables/aliases/download?format=csv", "")
	r.send(422, "Enter the successor", "/departure", "address", anna, "outcome", "reject", "hand_over", "jobs@example.com")
	r.send(422, "same person", "/departure", "address", anna, "outcome", "moved", "successor", "ab@example.com")
	done := r.depart("outcome", "reject", "successor", "bob@example.com", "hand_over", "jobs@example.com")

	for _, address := range []string{anna, "ab@example.com", "a@example.com"} {
		r.shows(true, "Rejected: ", "/?address="+address)
	}
	r.shows(true, "No entry contains", "/search?q=anna.berg@example")
	r.shows(true, "No entry contains", "/search?q=private")
	r.hasValue("aliases", "jobs@example.com", "bob@example.com")
	r.hasValue("aliases", "board@example.com", "bob@example.com, jobs@example.com")
	r.hasValue("aliases", "team@example.com", "eve@x.example")
	r.shows(true, "It then returns to bob@example.com.", "/tables/aliases/entry?key=team@example.com")
	r.shows(false, "Temporary until", "/tables/aliases/entry?key=info@example.com")

	undo := undoLink(t, done)
	r.send(303, "Undone.", undo, hidden(r.send(200, "board@example.com", undo))...)
	r.wants(200, before, "GET", "/tables/aliases/download?format=csv", "")
	r.hasValue("recipients", anna, "OK")
}

// TestConsole_DepartureOutcomes ensures each outcome, also where deleting the entries would leave the address valid.
func TestConsole_DepartureOutcomes(t *testing.T) {
	t.Parallel()
	forward := []string{"outcome", "forward", "successor", "bob@example.com", "until", "2099-01-08"}
	moved := []string{"outcome", "moved", "successor", "anna@new.example"}
	for name, test := range map[string]struct {
		mainCF  string
		entry   []string // table, key and value
		fields  []string
		verdict string // once no forward applies
	}{
		"forward":       {fields: forward, verdict: "Rejected: "},
		"any recipient": {entry: []string{"recipients", "@example.com", "OK"}, fields: forward, verdict: "Rejected: "},
		"catch-all":     {entry: []string{"aliases", "@example.com", "bob@example.com"}, fields: forward, verdict: "then bounces"},
		"moved":         {fields: moved, verdict: "User has moved to anna@new.example"},
		"relocated":     {mainCF: "relocated_maps = proxy:raft:relocated", fields: moved, verdict: "has moved: anna@new.example"},
	} {
		simulateSubtest(t, name, func(t *testing.T) {
			_, r := newSiteDeskWith(t, test.mainCF, "relocated")
			addAnna(r)
			if test.entry != nil {
				r.put(test.entry[0], test.entry[1], test.entry[2])
			}
			r.depart(test.fields...)
			for _, address := range []string{anna, "ab@example.com"} {
				if test.fields[1] == "forward" {
					r.shows(true, "Accepted for bob@example.com", "/?address="+address)
					r.wants(200, "", "DELETE", entryPath("aliases", address)+"?temporary", "")
				}
				r.shows(true, test.verdict, "/?address="+address)
			}
		})
	}
}

// TestConsole_DepartureWithFewRights ensures that a departure says what it cannot end, and spares the mailbox of a colleague.
func TestConsole_DepartureWithFewRights(t *testing.T) {
	simulate(t, testConsoleDepartureWithFewRights)
}

func testConsoleDepartureWithFewRights(t *testing.T) {
	local, r := newSiteDesk(t)
	addAnna(r)
	limited := r.as(local, api.Token{Name: "limited", Write: true, Tables: []string{"aliases"}})
	limited.send(200, "will not be rejected", "/departure", "address", anna, "outcome", "reject")
	limited.send(409, "can answer with a new address", "/departure", "address", anna, "outcome", "moved", "successor", "a@new.example")

	r.put("aliases", "all@shop.example", anna+", eve@x.example")
	delegate := r.as(local, api.Token{Name: "shop", Write: true, Domains: []string{"shop.example"}})
	page := delegate.send(200, "would change 1 entry", "/departure", "address", anna, "outcome", "reject")
	if strings.Contains(page, "Accepted") {
		t.Errorf("a delegate learns about an address of another domain: %s", page)
	}

	r.put("aliases", "club@example.com", "anna@private.example, eve@x.example")
	r.send(200, "anna@private.example, which stays", "/departure", "address", anna, "outcome", "reject")

	r.put("aliases", "bob@example.com", anna)
	r.depart("outcome", "reject", "accepted", "on")
	r.hasValue("aliases", "bob@example.com", "")
	r.shows(true, "Accepted for bob@example.com", "/?address=info@example.com")
}

// newDepartureDesk returns the desk of a site where jobs@ leads to anna. lines are added to main.cf, and the named tables have a source.
func newDepartureDesk(t *testing.T, lines string, synchronized ...string) *remote {
	const discardService = "discard unix - - n - - discard\n"
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, hosttest.SiteMainCF+lines, hosttest.SiteMasterCF+discardService)})
	n := opstest.NewNode(t, nil)
	for _, table := range []string{"transport", "access", "clients", "headers"} {
		opstest.Import(t, n, table, opstest.Pairs())
	}
	opstest.Import(t, n, "domains", opstest.Pairs("example.com", "OK"))
	opstest.Import(t, n, "recipients", opstest.Pairs(anna, "OK"))
	opstest.Import(t, n, "aliases", opstest.Pairs("jobs@example.com", anna))
	local, r := serveRemote(t, n, func(opts *serverOptions) {
		opts.Postfix = host
		for _, table := range synchronized {
			opts.Sources = append(opts.Sources, sourcesync.Table{Table: table, Every: time.Minute})
		}
	})
	r.token = token(t, local, api.Token{Name: "desk", Write: true})
	return r
}

// TestConsole_DepartureWithoutDelivery ensures that a preview opens with a sentence and folds its entries, even if all mail is discarded.
func TestConsole_DepartureWithoutDelivery(t *testing.T) {
	simulate(t, testConsoleDepartureWithoutDelivery)
}

func testConsoleDepartureWithoutDelivery(t *testing.T) {
	r := newDepartureDesk(t, "relay_transport = discard\n")
	preview := r.send(200, "This would remove "+anna, "/departure", "address", anna, "outcome", "reject")
	if !strings.Contains(preview, `<details class="entries">`) {
		t.Errorf("the entries are not folded: %s", preview)
	}
}

// TestConsole_DepartureWithAliasFromSource ensures that an alias which the console cannot change is not offered for a handover.
func TestConsole_DepartureWithAliasFromSource(t *testing.T) {
	simulate(t, testConsoleDepartureWithAliasFromSource)
}

func testConsoleDepartureWithAliasFromSource(t *testing.T) {
	for want, synchronized := range map[string][]string{
		"jobs@example.com in aliases</ul>":                            {"aliases"},
		"jobs@example.com in aliases (the address ends nevertheless)": {"aliases", "recipients"},
	} {
		preview := newDepartureDesk(t, "", synchronized...).send(200, want, "/departure", "address", anna, "outcome", "reject")
		if strings.Contains(preview, "These addresses end too") {
			t.Errorf("the alias both stays and ends: %s", preview)
		}
	}
}
