package server

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/opstest/hosttest"
)

// questionsOf returns the names of the checkboxes that confirm the warnings of a page.
func questionsOf(page string) string {
	page = strings.ReplaceAll(page, `type="checkbox" name="hand_over"`, "") // These are choices, which confirm nothing.
	var names []string
	for _, box := range regexp.MustCompile(`(?s)<div class="box warn"><h2>.*?type="checkbox" name="(\w+)"`).FindAllStringSubmatch(page, -1) {
		names = append(names, box[1])
	}
	return strings.Join(names, " ")
}

// TestConsole_BlockedParentDomain ensures that the console asks before a block of "com" stops the site's own users.
func TestConsole_BlockedParentDomain(t *testing.T) {
	simulate(t, testConsoleBlockedParentDomain)
}

func testConsoleBlockedParentDomain(t *testing.T) {
	_, r := newSiteDeskWith(t, "mynetworks = 192.0.2.0/24")
	page := r.send(200, "example.com", "/tables/access/entry", "key", "com", "value", "REJECT", "preview", "")
	if !strings.Contains(questionsOf(page), "own_domain") || strings.Contains(page, "Not everything could be checked") {
		t.Errorf("the page asks %q, want a question about the own domain, and no doubt about the check:\n%s", questionsOf(page), page)
	}
}

// TestNearMiss_DomainInFile ensures that a domain in a list file counts as hosted, and that a token for another domain does not learn of it.
func TestNearMiss_DomainInFile(t *testing.T) {
	simulate(t, testNearMissDomainInFile)
}

func testNearMissDomainInFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "relay_domains")
	hosttest.WriteOldFile(t, file, "subsidiary.example\n", 0o644)
	local, operator := newSiteDeskWith(t, "relay_domains = proxy:raft:domains, "+file)
	tenant := operator.as(local, api.Token{Name: "tenant", Write: true, Domains: []string{"example.com"}})

	warningFor := func(caller *remote, key string) string {
		return caller.wants(200, "", "PUT", entryPath("aliases", key), `{"value":"ann@subsidairy.example"}`).Get(api.WarningHeader)
	}
	if warning := warningFor(tenant, "a@example.com"); warning != "" {
		t.Errorf("the tenant gets the warning %q", warning)
	}
	// The mistake would count as accepted while another alias has it.
	operator.put("aliases", "a@example.com", "bob@example.com")
	if warning := warningFor(operator, "b@example.com"); !strings.Contains(warning, "did you mean ann@subsidiary.example?") {
		t.Errorf("the operator gets the warning %q", warning)
	}
}

// TestNearMiss_AllDoors ensures that each form asks about a mistyped own domain, and that the API warns of it but saves.
func TestNearMiss_AllDoors(t *testing.T) {
	simulate(t, testNearMissAllDoors)
}

func testNearMissAllDoors(t *testing.T) {
	_, r := newSiteDesk(t)
	const typo, meant = "bob@exmaple.com", "bob@example.com"
	for path, fields := range map[string][]string{
		"/tables/aliases/entry":   {"key", "a@example.com", "value", typo},
		"/tables/aliases/forward": {"address", anna, "to", typo, "until", "7d"},
		"/tables/aliases/import":  {"text", "a@example.com " + typo},
		"/tables/access/entry":    {"key", "a@far.example", "value", "REDIRECT " + typo},
		"/replace":                {"old", meant, "new", typo},
		"/arrival":                {"address", "kim@example.com", "to", typo},
		"/departure":              {"address", anna, "outcome", "forward", "successor", typo, "until", "7d"},
	} {
		page := r.send(200, "Use "+meant, path, append(fields, "preview", "")...)
		if !strings.HasPrefix(questionsOf(page), "foreign") {
			t.Errorf("%s asks %q", path, questionsOf(page))
		}
	}
	r.send(303, "Saved.", "/tables/aliases/entry", "key", "a@example.com", "value", "bob@example.org")

	// A large table of domains is searched in another way than a small one.
	var many strings.Builder
	for i := range 1100 {
		fmt.Fprintf(&many, "d%d.example OK\n", i)
	}
	r.wants(200, "", "PUT", "/v1/tables/domains?merge", many.String()+"harbour.example OK\nharbor.example OK\n")
	for target, want := range map[string]string{"bob@example.con": meant, "x@habrour.example": "x@harbour.example", "x@harbor.example": ""} {
		warning := r.wants(200, "", "PUT", entryPath("aliases", "b@example.com"), `{"value":"`+target+`"}`).Get(api.WarningHeader)
		if _, got, _ := strings.Cut(strings.TrimSuffix(warning, "?"), "did you mean "); got != want {
			t.Errorf("%s gets the warning %q", target, warning)
		}
	}
	r.put("aliases", "b@example.com", typo)
	r.wants(200, `"suggestion":"`+meant+`"`, "GET", "/v1/check", "")
}

// TestConsole_SameQuestions ensures which questions a change gets, whatever form makes it, and that they precede the rest of its preview.
func TestConsole_SameQuestions(t *testing.T) {
	simulate(t, testConsoleSameQuestions)
}

func testConsoleSameQuestions(t *testing.T) {
	_, r := newSiteDeskWith(t, "smtpd_recipient_restrictions = check_recipient_access proxy:raft:inhouse\n"+
		"smtpd_sender_restrictions = check_sender_access inline:{friend@far.example=OK}, check_sender_access proxy:raft:access\n"+
		"virtual_alias_maps = inline:{fixed@example.com=bob@example.com}, proxy:raft:aliases", "inhouse")
	r.put("aliases", "board@example.com", "chair@far.example")
	r.put("inhouse", "board@example.com", "REJECT")
	r.put("domains", "side.example", "OK")
	r.put("recipients", "@side.example", "OK")
	r.put("aliases", "into@example.com", "any@side.example")
	r.put("recipients", "eve@example.com", "OK")
	r.wants(200, "", "PUT", entryPath("aliases", "eve@example.com"), `{"value":"x@far.example","expires":"1h"}`)

	for _, test := range []struct{ path, fields, want, text string }{
		{"/tables/aliases/forward", "address bob@example.com to x@far.example until 7d", "shares", "would get the mail for info@example.com"},
		{"/tables/aliases/import", "text bob@example.com\tbob@example.com,x@far.example", "shares", "info@example.com"},
		{"/tables/aliases/forward", "address " + anna + " to x@far.example until 2099-01-08", "", "Gains until 8 Jan 2099:"},
		{"/tables/aliases/forward", "address " + anna + " to eve@example.com until 7d", "ineffective", "would go to x@far.example"},
		{"/tables/aliases/entry", "key fixed@example.com value " + anna, "ineffective", "would go to bob@example.com"},
		{"/tables/aliases/entry", "key open@example.com value board@example.com", "protection", "Anybody could write to open@"},
		{"/tables/aliases/rename?key=board@example.com", "to directors@example.com", "", "in inhouse"},
		{"/name-change", "address board@example.com new_address directors@example.com", "", "Rename to"},
		{"/name-change", "address bob@example.com new_address rob@example.com", "", "Rename to"},
		{"/tables/inhouse/delete", "all on", "protection force", "Anybody could write to board@"},
		{"/tables/access/block", "sender friend@far.example", "not_blocked", "would still be accepted"},
		{"/tables/access/block", "sender foe@far.example", "", "Block this"},
		{"/domains/remove?name=side.example", "", "leaves", "Mail for into@example.com would go to any@side.example"},
	} {
		fields := strings.FieldsFunc(test.fields, func(c rune) bool { return c == ' ' })
		page := r.send(200, test.text, test.path, append(fields, "preview", "")...)
		if got := questionsOf(page); got != test.want {
			t.Errorf("%s %s asks %q, want %q", test.path, test.fields, got, test.want)
		}
		if beforeTable, _, _ := strings.Cut(page, "<table"); questionsOf(beforeTable) != questionsOf(page) {
			t.Errorf("%s has a warning below a table", test.path)
		}
	}
}

// TestConsole_ConfirmsMail ensures that a change without a preview says afterwards where the mail goes.
func TestConsole_ConfirmsMail(t *testing.T) {
	simulate(t, testConsoleConfirmsMail)
}

func testConsoleConfirmsMail(t *testing.T) {
	_, r := newSiteDesk(t)
	r.send(303, "Mail for "+anna+" now goes to bob@example.com until 8 Jan 2099.</p>", "/tables/aliases/forward",
		"address", anna, "to", "bob@example.com", "until", "2099-01-08")
	r.send(303, "Mail for a@example.com now goes to bob@example.com.", "/tables/aliases/entry", "key", "a@example.com", "value", "info@example.com")
	r.send(303, "Mail for a@example.com now goes to nobody.", "/tables/aliases/undo?key=a@example.com")
	r.send(303, "Mail from far.example now gets “REJECT”", "/tables/access/block", "sender", "far.example")
}

// TestReplace_Spellings ensures that the API names the spellings that it leaves, and that the console removes them.
func TestReplace_Spellings(t *testing.T) {
	simulate(t, testReplaceSpellings)
}

func testReplaceSpellings(t *testing.T) {
	_, r := newSiteDeskWith(t, "myorigin = example.com\nrecipient_delimiter = +\nvirtual_alias_domains = old.example")
	r.put("aliases", "@old.example", "@example.com")
	members := map[string]string{"bare": "bob", "extended": "bob+x@example.com", "old": "Bob@old.example", "nick": "info@example.com"}
	for list, member := range members {
		r.put("aliases", list+"@example.com", anna+", "+member)
	}
	r.put("aliases", "other@example.com", "bob@far.example")
	for _, list := range []string{"bare", "extended", "old"} {
		r.wants(200, list+`@example.com\" has`, "POST", "/v1/replace?dry_run", `{"old":"bob@example.com","new":"x@far.example"}`)
	}

	r.send(303, "Saved.", "/replace", hidden(r.shows(true, "change 5 entries", "/replace?old=bob@example.com"), "others", "on")...)
	for list := range members {
		r.hasValue("aliases", list+"@example.com", anna)
	}
	r.hasValue("aliases", "other@example.com", "bob@far.example")
}

// TestCheck_ClosedMailbox ensures that a mailbox which bounces on the transport of an earlier departure is named, and that the advice helps.
func TestCheck_ClosedMailbox(t *testing.T) {
	simulate(t, testCheckClosedMailbox)
}

func testCheckClosedMailbox(t *testing.T) {
	_, r := newSiteDesk(t)
	r.put("transport", anna, "error:5.1.1 User unknown")
	r.wants(200, `"problems":[],"remarks":[{"kind":"mail-lost"`, "GET", "/v1/check?table=transport", "")
	r.wants(200, "", "DELETE", entryPath("recipients", anna), "")
	r.shows(true, "No problems were found", "/problems")

	const said = "the new mailbox " + anna + " bounces"
	r.wants(200, said, "PUT", "/v1/tables/recipients?merge", anna+" OK\n")
	r.shows(true, said, "/problems")
	r.send(303, "is now delivered to their own mailbox", "/arrival", hidden(r.send(200, "was closed", "/arrival", "address", anna))...)
	r.shows(true, "No problems were found", "/problems")
}

// newTwinDesk returns a site with two alias domains, nested lists, a nickname and a protected list.
func newTwinDesk(t *testing.T) *remote {
	_, r := newSiteDeskWith(t, "smtpd_recipient_restrictions = check_recipient_access proxy:raft:inhouse\n"+
		"virtual_alias_domains = old.example, older.example, spare.example", "inhouse")
	for _, mailbox := range []string{"carl.stone", "dora", "eve"} {
		r.put("recipients", mailbox+"@example.com", "OK")
	}
	for key, value := range map[string]string{
		"@old.example":      "@example.com",
		"@older.example":    "@example.com",
		"carl@example.com":  "carl.stone@example.com",
		"sales@example.com": "dora@example.com, bob@example.com",
		"legal@example.com": "dora@example.com",
		"all@example.com":   "sales@example.com, legal@example.com",
		"board@example.com": "dora@example.com, chair@far.example",
	} {
		r.put("aliases", key, value)
	}
	for _, domain := range []string{"example.com", "old.example", "older.example"} {
		r.put("inhouse", "board@"+domain, "REJECT")
	}
	return r
}

// TestConsole_OnlySurprises ensures that the console asks about what a person cannot have expected, and about nothing else.
func TestConsole_OnlySurprises(t *testing.T) {
	simulate(t, testConsoleOnlySurprises)
}

func testConsoleOnlySurprises(t *testing.T) {
	r := newTwinDesk(t)
	const entry, forward = "/tables/aliases/entry", "/tables/aliases/forward"
	for _, test := range []struct{ path, fields, want, text string }{
		{"/tables/aliases/import", "text sales@example.com\tdora@example.com,bob@example.com,eve@example.com", "", "all@example.com"},
		{"/arrival", "address kim@example.com lists sales@example.com,legal@example.com", "", "all@example.com"},
		{"/replace", "old bob@example.com new eve@example.com", "", "all@example.com"},
		{"/departure", "address carl.stone@example.com outcome reject", "", "carl@example.com"},
		{forward, "address carl.stone@example.com to eve@example.com until 7d", "", "carl@example.com"},
		{forward, "address dora@example.com to eve@example.com until 7d", "shares", "would get the mail for board@example.com"},
		{forward, "address carl@example.com to eve@example.com until 7d", "mailbox", "Use carl.stone@example.com"},
		{forward, "address carl@old.example to eve@example.com until 7d", "mailbox", "Use carl.stone@example.com"},
		{entry, "key @spare.example value @example.com", "protection", "Anybody could write to board@spare.example"},
		{entry, "key @spare.example value board@example.com", "protection", "any unlisted address in spare.example"},
		{entry, "key @spare.example value @far.example", "", "would go to the same name in far.example"},
		{"/tables/inhouse/entry", "key legal@example.com value REJECT", "protection", "Anybody could write to legal@old.example"},
	} {
		page := r.send(200, test.text, test.path, append(strings.Split(test.fields, " "), "preview", "")...)
		if got := questionsOf(page); got != test.want {
			t.Errorf("%s %s asks %q, want %q", test.path, test.fields, got, test.want)
		}
	}
}

// TestConsole_OneQuestionPerMistake ensures that the consequences of a mistake are shown in its question, that two mistakes get two
// questions, and that questions precede the fields.
func TestConsole_OneQuestionPerMistake(t *testing.T) {
	simulate(t, testConsoleOneQuestionPerMistake)
}

func testConsoleOneQuestionPerMistake(t *testing.T) {
	r := newTwinDesk(t)
	const entry, forward, imports = "/tables/aliases/entry", "/tables/aliases/forward", "/tables/aliases/import"
	for _, test := range []struct{ path, fields, want, text string }{
		{forward, "address dora@example.com to eve@exmaple.com until 7d", "foreign", "would get the mail for board@example.com"},
		{forward, "address dora@example.com to eev@example.com until 7d", "problems", "eev@example.com"},
		{forward, "address dora@example.com to eve@example until 7d", "sure", "eve@example"},
		{entry, "key dora@example.com value eve@example.com", "takeover", "would get the mail for sales@example.com"},
		{entry, "key dora@example.com value all@example.com", "problems", "round in circles"},
		{"/departure", "address dora@example.com outcome forward successor eve@exmaple.com until 7d", "foreign others", "legal@example.com"},
		{imports, "text dora@example.com\teve@example.com\nvip@example.com\tboard@example.com", "takeover protection", "vip@"},
	} {
		page := r.send(200, test.text, test.path, append(strings.Split(test.fields, " "), "preview", "")...)
		if got := questionsOf(page); got != test.want {
			t.Errorf("%s %s asks %q, want %q", test.path, test.fields, got, test.want)
		}
		if beforeFields, _, _ := strings.Cut(page, "<label for="); questionsOf(beforeFields) != questionsOf(page) {
			t.Errorf("%s has a question below a field", test.path)
		}
	}

	var rows strings.Builder
	for i := range 10_001 {
		fmt.Fprintf(&rows, "a%d@example.com eve@example.com\n", i)
	}
	if got := questionsOf(r.send(200, "in parts", imports, "text", rows.String(), "preview", "")); got != "incomplete" {
		t.Errorf("an import that is too large to be traced asks %q", got)
	}

	page := r.send(200, "would add", "/domains/alias?name=spare.example", "target", "example.com", "preview", "")
	if boxes := strings.Count(page, `class="box"`); boxes != 1 {
		t.Errorf("the remarks have %d boxes", boxes)
	}
}

// TestConsole_ListPage ensures that a list has its members and its own forms, and that those lead back to it.
func TestConsole_ListPage(t *testing.T) {
	simulate(t, testConsoleListPage)
}

func testConsoleListPage(t *testing.T) {
	r := newTwinDesk(t)
	const list = "sales@example.com"
	page := r.shows(false, "person…", "/person?address="+list)
	members, _, _ := strings.Cut(page, "Where the mail goes")
	if !strings.Contains(members, "Remove dora@example.com") || strings.Contains(page, "is leaving") || strings.Contains(page, "Holiday") {
		t.Errorf("the page of a list is: %s", page)
	}
	r.send(303, "Remove eve@example.com", "/person/lists", "list", list, "address", "eve@example.com", "from_list", "on")
	r.send(303, "Members of this list", "/person/lists", "list", list, "address", "dora@example.com", "leave", "aliases", "from_list", "on")
	r.hasValue("aliases", list, "bob@example.com, eve@example.com")

	page = r.send(422, "Did you mean", "/person/lists", "list", list, "address", "dorra@example.com", "from_list", "on")
	if count := strings.Count(page, "which does not exist"); count != 1 {
		t.Errorf("one typing error in a nested list gives %d problems", count)
	}

	for recipients, isPerson := range map[string]bool{
		"carl.stone@example.com, c@far.example": true,
		"cb@store.example, x@far.example":       true,
		"carl@example.com":                      true,
		"u17@store.example":                     true,
		"eve@example.com":                       false,
		"carl@far.example, eve@example.com":     false,
		"x@far.example, y@far.example":          false,
	} {
		r.put("aliases", "carl.berg@example.com", recipients)
		r.shows(isPerson, "This person is leaving", "/person?address=carl.berg@example.com")
	}
}

// TestConsole_UndoQuestions ensures that an undo asks only if the tables have changed since, and never whether people may get their mail back.
func TestConsole_UndoQuestions(t *testing.T) {
	simulate(t, testConsoleUndoQuestions)
}

func testConsoleUndoQuestions(t *testing.T) {
	r := newTwinDesk(t)
	const undoRule = "/tables/inhouse/undo?key=board@older.example"
	if got := questionsOf(r.send(200, "", undoRule, "preview", "")); got != "" {
		t.Errorf("the undo of the newest change asks %q", got)
	}
	r.put("aliases", "dora@example.com", "dora@example.com, eve@example.com")
	r.put("aliases", "dora@example.com", "dora@example.com")
	r.put("aliases", "other@example.com", "eve@example.com")
	if got := questionsOf(r.send(200, "", undoRule, "preview", "")); got != "protection" {
		t.Errorf("the undo of an older rule asks %q", got)
	}
	r.send(303, "Undone.", "/tables/aliases/undo?key=dora@example.com")
}

// TestNearMiss_AcceptedOnce ensures that a partner's domain is questioned only until an entry names it.
func TestNearMiss_AcceptedOnce(t *testing.T) {
	simulate(t, testNearMissAcceptedOnce)
}

func testNearMissAcceptedOnce(t *testing.T) {
	_, r := newSiteDesk(t)
	const entry = "/tables/aliases/entry"
	r.put("aliases", "z@example.com", "x@exmaple.com.far.example")
	question := r.send(422, "Is this domain mistyped?", entry, "key", "a@example.com", "value", "x@exmaple.com")
	r.send(303, "Saved.", entry, hidden(question, "key", "a@example.com", "value", "x@exmaple.com", "foreign", "on")...)

	r.send(303, "Saved.", entry, "key", "b@example.com", "value", "y@Exmaple.com")
	r.send(422, "Is this domain mistyped?", entry, "key", "c@example.com", "value", "y@example.con")
}

// TestPreview_AboutPeople ensures that a preview opens with a summary, names each address once, and folds the entries.
func TestPreview_AboutPeople(t *testing.T) {
	simulate(t, testPreviewAboutPeople)
}

func testPreviewAboutPeople(t *testing.T) {
	r := newTwinDesk(t)
	page := r.send(200, "", "/departure", "address", "carl.stone@example.com", "outcome", "forward", "successor", "eve@example.com",
		"until", "2099-01-08", "preview", "")
	_, preview, _ := strings.Cut(page, "Preview</h2>")
	unfolded, _, isFolded := strings.Cut(preview, `<details class="entries">`)
	const summary = "eve@example.com would get the mail for carl.stone@example.com and carl@example.com until 8 Jan 2099. " +
		"carl.stone@example.com would no longer get the mail for carl.stone@example.com and carl@example.com."
	if !isFolded || !strings.Contains(unfolded, summary) || !strings.Contains(unfolded, "Also in old.example and older.example") ||
		strings.Count(unfolded, "<tr><td") != 1 {
		t.Errorf("the preview is: %s", preview)
	}

	// Postfix hands mail over even for a mailbox that does not exist, as for new@old.example. Bob's mail does not change.
	for _, line := range []string{"new@example.com eve@example.com", "sales@example.com bob@example.com, ghost@example.com"} {
		page := r.send(200, "", "/tables/aliases/import", "text", line, "preview", "")
		for _, named := range regexp.MustCompile(`(Gains|Loses):</strong>[^<]*`).FindAllString(page, -1) {
			if strings.Contains(named, "new@") || strings.Contains(named, "ghost@") || strings.Contains(named, "bob@") {
				t.Errorf("the preview of %q has %q", line, named)
			}
		}
	}
}
