package server

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
)

// TestConsole_Roster ensures that the list of people has mailboxes and personal aliases, but neither nicknames nor lists.
func TestConsole_Roster(t *testing.T) {
	simulate(t, testConsoleRoster)
}

func testConsoleRoster(t *testing.T) {
	local, r := newSiteDesk(t)
	addAnna(r)
	r.wants(200, "", "PUT", entryPath("recipients", "u4711@example.com"), `{"value":"OK","note":"Eva Lind"}`)
	usersOn := func(page string) (users []string) {
		for _, link := range regexp.MustCompile(`person\?address=([\w.]+)%40`).FindAllStringSubmatch(page, -1) {
			users = append(users, link[1])
		}
		return users
	}
	if got := fmt.Sprint(usersOn(r.shows(true, "Eva Lind", "/persons"))); got != "[anna.berg bob hanna u4711]" {
		t.Errorf("the people are %s", got)
	}
	r.as(local, api.Token{Name: "other", Domains: []string{"other.example"}}).shows(false, "person?address", "/persons")

	var more strings.Builder
	for i := range pageSize {
		fmt.Fprintf(&more, "c%02d@example.com OK\n", i)
	}
	r.wants(200, "", "PUT", "/v1/tables/recipients?merge", more.String())
	r.shows(true, "?after=c47%40example.com", "/persons")
	if got := fmt.Sprint(usersOn(r.shows(true, "First", "/persons?after=c47@example.com"))); got != "[c48 c49 hanna u4711]" {
		t.Errorf("the second page has %s", got)
	}
	for _, path := range []string{"/", "/tables/aliases", "/relays", "/departure"} {
		r.shows(true, `search" role="search"`, path)
	}
}

// TestConsole_Memberships ensures that a person's page shows nested lists, and that joining and leaving take one click.
func TestConsole_Memberships(t *testing.T) {
	simulate(t, testConsoleMemberships)
}

func testConsoleMemberships(t *testing.T) {
	r := newTwinDesk(t)
	const path, carl = "/person/lists", "carl.stone@example.com"
	r.put("aliases", "world@example.com", "All@old.example, chair@far.example")
	page := r.send(303, "through sales@example.com", path, "address", carl, "list", "Sales@example.com")
	if !strings.Contains(page, "through all@example.com") || strings.Count(page, "Remove from ") != 1 {
		t.Errorf("the lists are: %s", page)
	}
	r.hasValue("aliases", "sales@example.com", "dora@example.com, bob@example.com, "+carl)
	r.send(409, "already has", path, "address", carl, "list", "sales@example.com")
	r.send(422, "no list nope@example.com", path, "address", carl, "list", "nope@example.com")

	r.put("aliases", "all@example.com", "sales@example.com, carl@example.com")
	leaveAll := []string{"address", carl, "list", "all@example.com", "leave", "aliases"}
	asked := r.send(422, "another entry decides", path, leaveAll...)
	r.send(303, "Saved.", path, hidden(asked, "ineffective", "on")...)
	r.hasValue("aliases", "all@example.com", "sales@example.com")
	r.send(303, "No list includes", path, "address", carl, "list", "sales@example.com", "leave", "aliases")
	r.send(404, "is not on a list", path, leaveAll...)
}

// TestConsole_DomainAlias ensures that a hosted domain can become an alias, without opening a protected list.
func TestConsole_DomainAlias(t *testing.T) {
	simulate(t, testConsoleDomainAlias)
}

func testConsoleDomainAlias(t *testing.T) {
	r := newTwinDesk(t)
	const path = "/domains/alias?name=spare.example"
	r.shows(true, "domains/alias?name=spare.example", "/domain?name=spare.example")
	r.send(422, "take no mail for far.example", path, "target", "far.example")
	preview := r.send(200, "would go to the same name in example.com", path, "target", "Example.com")
	r.send(303, "Its mail goes to the same name in", path, hidden(preview, "target", "example.com")...)
	r.hasValue("aliases", "@spare.example", "@example.com")
	r.hasValue("inhouse", "board@spare.example", "REJECT")
}

// TestConsole_UnsearchableLists ensures that each form says once what it could not check, and only if that may matter.
func TestConsole_UnsearchableLists(t *testing.T) {
	simulate(t, testConsoleUnsearchableLists)
}

func testConsoleUnsearchableLists(t *testing.T) {
	_, r := newSiteDeskWith(t, "virtual_alias_maps = proxy:raft:aliases, regexp:{{/^payroll@/ "+anna+"}}")
	const forward = "/tables/aliases/forward"
	holiday := []string{"address", anna, "to", "bob@example.com", "until", "7d"}
	for name, page := range map[string]string{
		"form":         r.shows(true, "Holiday", forward),
		"preview":      r.send(200, "", forward, append(holiday, "preview", "")...),
		"departure":    r.send(200, "", "/departure", "address", anna, "outcome", "reject"),
		"confirmation": r.send(303, "Saved.", forward, holiday...),
	} {
		if count := strings.Count(page, people.UnsearchedLists); count != 1 {
			t.Errorf("the %s says it %d times", name, count)
		}
	}
	if page := r.send(303, "Saved.", "/tables/aliases/entry", "key", "new@example.com", "value", anna); strings.Contains(page, people.UnsearchedLists) {
		t.Error("no list can depend on a new alias, but its confirmation says so")
	}
}

// TestConsole_HiddenNetwork ensures that a network which hides a rule with another effect is a problem, at every door.
func TestConsole_HiddenNetwork(t *testing.T) {
	simulate(t, testConsoleHiddenNetwork)
}

func testConsoleHiddenNetwork(t *testing.T) {
	_, r := newSiteDeskWith(t, "smtpd_client_restrictions = check_client_access proxy:raft:networks")
	r.wants(200, "", "PUT", "/v1/tables/networks?type=cidr", "192.0.2.7 OK\n2001:db8::7 OK\n203.0.113.9 REJECT\n")
	r.put("networks", "198.51.100.7", "OK")
	r.wants(200, "", "PUT", entryPath("networks", "198.18.0.7"), `{"value":"OK","expires":"1h"}`)
	for network, hiddenRule := range map[string]string{
		"192.0.2.0/24":    "192.0.2.7",
		"2001:db8::/32":   "2001:db8::7",
		"198.51.100.0/24": "198.51.100.7",
		"198.18.0.0/24":   "198.18.0.7",
		"203.0.113.0/24":  "",
		"192.0.2.8":       "",
		"192.0.2.7":       "",
	} {
		for _, expires := range []string{"", "1h"} {
			_, reply, _ := r.do("PUT", entryPath("networks", network)+"?dry_run", `{"value":"REJECT","expires":"`+expires+`"}`)
			want := 0
			if hiddenRule != "" {
				want = 1
			}
			if strings.Count(reply, `"kind":"shadowed-rule"`) != want || want == 1 && !strings.Contains(reply, "the rule for "+hiddenRule+" ") {
				t.Errorf("%s with the expiry %q gets %s", network, expires, reply)
			}
		}
	}
	r.send(422, "the rule for 192.0.2.7 never applies", "/tables/networks/entry", "key", "192.0.2.0/24", "value", "REJECT")
}

// TestConsole_FoldedDetails ensures that the parts of a page which are not folded speak of mail, and not of protocols or keys.
func TestConsole_FoldedDetails(t *testing.T) {
	simulate(t, testConsoleFoldedDetails)
}

func testConsoleFoldedDetails(t *testing.T) {
	_, r := newSiteDeskWith(t, "relay_transport = smtp:[store.example]")
	r.put("transport", anna, "smtp:[other.example]")
	folded := regexp.MustCompile(`(?s)<details.*?</details>`)
	for _, address := range []string{anna, "info@example.com"} {
		page := folded.ReplaceAllString(r.shows(true, "passed on to their mail server", "/?address="+url.QueryEscape(address)), "")
		if strings.Contains(strings.ToLower(page), "smtp:") || strings.Contains(page, "by SMTP") || strings.Contains(page, ".example]") {
			t.Errorf("the trace of %s names its transport: %s", address, page)
		}
	}
	for _, description := range []string{"Domains whose mail is passed on", "Blocked and allowed sending servers", "by its headers"} {
		r.shows(true, description, "/tables")
	}

	const controls = "<summary>Wrong columns?"
	r.send(200, "<details>"+controls, "/tables/aliases/import", "format", "csv", "text", "key,value\na@example.com,bob@example.com\n")
	r.send(200, "<details open>"+controls, "/tables/aliases/import", "format", "csv", "text", "key,value\na@example.com,Bob Stone (sales\n")
}
