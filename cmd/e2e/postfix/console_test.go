package postfix

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// A desk is a person in a browser, with the relay whose console it shows.
type desk struct {
	*browser
	relay        *kit.Agent
	postfix      *postfix
	token, other string // of this person, and of the colleague kim
	statusPage   string // its URL
	round        int    // how often the test has been through all tasks
}

// A task is something that a help desk does.
type task struct {
	name string
	do   func()
}

// tasks returns those of the quick run, and for the long run also those whose pages the tests of package server cover.
func (d desk) tasks() []task {
	quick := []task{{"bounce", d.explainBounce}, {"put-back", d.putBack}, {"new", d.newAlias}, {"forward", d.forward},
		{"departure", d.removeLeaver}, {"block", d.block}, {"relays", d.seeRelays}, {"import", d.importLines},
		{"week", d.seeWeek}, {"tokens", d.giveRights}, {"conflict", d.meetConflict}, {"rules", d.changeRules},
		{"replace", d.replaceDownload}, {"undo-rest", d.undoTheRest}, {"temporary", d.addTemporary}, {"network", d.banNetwork},
		{"typo", d.correctTypo}, {"domain", d.manageDomain}, {"select", d.deleteSelection}, {"spreadsheet", d.importSpreadsheet},
		{"holiday", d.forwardForHoliday}, {"log", d.exportLog}, {"overview", d.seeOverview},
		{"mistyped-holiday", d.mistypeHoliday}, {"career", d.followCareer}}
	long := []task{{"recipient", d.takeOut}, {"successor", d.forwardToSuccessor}, {"moved", d.answerWithNewAddress},
		{"during-holiday", d.editDuringHoliday}, {"umlaut", d.addUmlautDomain}, {"rename", d.renameKey}, {"delegate", d.workAsDelegate},
		{"log-search", d.searchLog}, {"lists", d.changeLists}, {"alias-domain", d.aliasDomain}, {"drift", d.compareRelays}}
	return testkit.Size(quick, append(quick, long...))
}

// TestConsole ensures that each task of a help desk can be done with the keyboard, and that Postfix follows. The quick run does
// each task on one screen, the long run on all.
func TestConsole(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfix(t)
	api := fmt.Sprintf("127.0.0.1:%d", testkit.FreePorts(t, 1))
	monitor := fmt.Sprintf("127.0.0.1:%d", testkit.FreePorts(t, 1))
	n := newAgent(t, "--api", api, "--http", monitor)
	p := newPostfix(t, n.Path("run"), testkit.FreePorts(t, 1))
	p.settings["relay_domains"], p.settings["relay_recipient_maps"] = "", ""
	p.settings["relocated_maps"] = "proxy:raft:moved"
	p.settings["virtual_alias_domains"] = "alias.test, proxy:raft:domains"
	p.configure()
	n.Start()
	n.AwaitReady(1)
	n.Must("", "table", "create", "senders")
	n.Must("", "table", "create", "domains")
	n.Must("", "table", "create", "moved")
	aliases := "info@alias.test ann@corp.test\nsales@alias.test ann@corp.test, bob@corp.test\nbob@alias.test bob@corp.test\n" +
		"everybody@alias.test "
	for i := range 60 {
		aliases += fmt.Sprintf("person%d@corp.test, ", i)
	}
	aliases += "bob@corp.test\n"
	n.Must(aliases, "table", "import", "virtual", "-")
	p.start()
	p.wantRcpt("a@b.test", "info@alias.test", "250") // the front end tells the agent where main.cf is
	d := desk{
		browser:    newBrowser(t, "https://"+api),
		relay:      n,
		postfix:    p,
		token:      n.Must("", "token", "create", "help-desk", "--write", "--admin"),
		other:      strings.TrimSpace(n.Must("", "token", "create", "kim", "--write")),
		statusPage: "http://" + monitor,
	}
	d.open("/").logIn("no.no").wants("token is invalid").logIn(d.token)
	screens := []screen{{1280, "light"}, {390, "dark"}, {1280, "dark"}, {390, "light"}}
	reportTo := func(t *testing.T) {
		d.t = t
		p.t = t
		p.ReportTo(t)
		n.ReportTo(t)
	}
	for round := range testkit.Size(1, len(screens)) {
		d.round = round
		for i, task := range append(d.tasks(), d.mishaps()...) {
			// A browser is expensive, so "make test" has every third task. The tests of package server have all, without one.
			if i%testkit.Size(3, 1) != 0 && i < len(d.tasks()) {
				continue
			}
			s := screens[(i+round)%len(screens)]
			n.Must(aliases, "table", "import", "virtual", "-", "--force")
			t.Run(fmt.Sprintf("%s-%d-%s", task.name, s.width, s.theme), func(t *testing.T) {
				reportTo(t)
				d.use(s)
				d.open("/")
				task.do()
			})
			reportTo(t)
		}
	}
}

// postfixGets ensures what Postfix gets for an alias.
func (d desk) postfixGets(name, want string) {
	d.t.Helper()
	if out, _ := d.postfix.postmap("-q", name+"@alias.test", "proxy:raft:virtual"); strings.TrimSpace(out) != want {
		d.t.Errorf("for %s Postfix gets %q, want %q", name, out, want)
	}
}

// kimWrites lets the colleague change an alias.
func (d desk) kimWrites(name, value string) {
	d.t.Helper()
	r, _ := http.NewRequest("PUT", d.url+"/v1/tables/virtual/entries/"+name+"@alias.test",
		strings.NewReader(`{"value":"`+value+`"}`))
	r.Header.Set("Authorization", "Bearer "+d.other)
	reply, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}).RoundTrip(r)
	d.must(nil, err)
	reply.Body.Close()
	d.postfixGets(name, value)
}

func (d desk) explainBounce() {
	d.keys("Address", "infos@alias.test").press("Trace").wants("Rejected: infos@alias.test is not a known address", "User unknown")
	d.postfix.wantRcpt("a@b.test", "infos@alias.test", "550")
}

func (d desk) putBack() {
	d.kimWrites("info", "wrong@corp.test")
	d.press("Tables").press("virtual").wants("and 58 more")
	d.press("info@").wants("kim changed an entry").press("Undo").wants("Undone.")
	d.postfixGets("info", "ann@corp.test")
}

func (d desk) newAlias() {
	d.press("New alias").keys("Address", "Team@alias.test").keys("Recipients", "a@c.test\rb@c.test\rc@c")
	d.press("Save").wants("“c@c” is not an email address").add("Recipients", ".test").press("Save").wants("Saved. Mail for team@alias.test now goes to a@c.test, b@c.test and c@c.test.")
	d.postfixGets("team", "a@c.test, b@c.test, c@c.test")
}

// forward adds a forwarding address. The session ends meanwhile.
func (d desk) forward() {
	d.keys("Address", "info@alias.test").press("Trace").wants("Accepted", "ann@corp.test")
	d.press("Change info@alias.test").add("Recipients", "\reve@corp.test")
	d.must(chromedp.Call(d.ctx, network.DeleteCookies, network.DeleteCookiesParams{Name: "__Host-postraft", URL: d.url}))
	d.press("Save").wants("session has expired").logIn(d.token).wants("Saved. Mail for info@alias.test now goes to")
	d.postfixGets("info", "ann@corp.test, eve@corp.test")
}

func (d desk) takeOut() {
	d.keys("Search all", "BOB@corp.test").press("Find").wants("everybody@", "sales@").lacks("info@")
	d.press("Remove or replace this recipient").wants("would change 3 entries", "These addresses end too")
	d.postfixGets("bob", "bob@corp.test")
	d.keys("Replacement", "eve@corp.test").keys("End these", " ").press("Remove BOB")
	d.wants("edited the form since its preview", "Replace with eve@corp.test")
	d.postfixGets("bob", "bob@corp.test")
	d.open("/replace?old=BOB@corp.test")
	d.keys("End these", " ").press("Remove BOB").wants("bob@corp.test no longer gets the mail for 3 addresses", "Undo", "No entry contains")
	d.postfixGets("sales", "ann@corp.test")
	d.postfixGets("bob", "")
}

func (d desk) block() {
	d.press("Block a sender").keys("Sender", "@spam.test").keys("Message", "No thanks").press("Block this").wants("Saved.")
	if reply, err := d.postfix.Rcpt("x@spam.test", "info@alias.test"); !strings.Contains(reply, "rejected: No thanks") {
		d.t.Errorf("a blocked sender gets %q, %v", reply, err)
	}
	d.press("Delete the entry").wants("no longer has a rule")
	d.postfix.wantRcpt("x@spam.test", "info@alias.test", "250")
}

func (d desk) seeRelays() {
	d.press("Relays").wants("The cluster is healthy", "reachable", "Group 1").lacks("voter", "leads")
}

func (d desk) importLines() {
	d.press("Tables").press("virtual").press("Import").keys("Lines", "info@alias.test d@c.test\rhr@alias.test e@c.test")
	d.press("Preview changes").wants("add 1, change 1 and remove 0", "d@c.test")
	d.postfixGets("hr", "")
	d.add("Lines", "ing").press("Import these").wants("edited the form since its preview", "e@c.testing")
	d.postfixGets("hr", "")
	d.press("Import these").wants("now get some of the mail for hr@alias.test and info@alias.test")
	d.postfixGets("hr", "e@c.testing")
	d.press("Undo").wants("To be undone: 2 entries")
	d.postfixGets("hr", "e@c.testing")
	d.press("Undo the change").wants("Undone.")
	d.postfixGets("hr", "")
	d.postfixGets("info", "ann@corp.test")
}

func (d desk) seeWeek() {
	d.kimWrites("sales", "ann@corp.test, joe@corp.test")
	d.press("Changes").wants("by an import").keys("Person", "k").keys("Week", "W").press("Show")
	d.wants("kim changed an entry", "joe@corp.test", "Undo").lacks("by an import", "help-desk changed")
	d.open("/changes?by=n1&table=senders").press("Show the whole change").wants("created the table senders")
}

// giveRights makes a token for one domain, uses it, and revokes it.
func (d desk) giveRights() {
	d.relay.Must("", "put", "virtual", "hi@shop.test", "ann@corp.test")
	d.press("Tokens").keys("Name", "ada").keys("May change", " ").keys("Only these domains", "shop.test").press("Create token")
	made := inBrowser(d.browser, chromedp.Evaluate[string](`document.querySelector("textarea").value`))
	d.press("Log out").logIn(made).lacks("Tokens").press("Tables").press("virtual").wants("hi@shop.test").lacks("alias.test")
	d.open("/tables/virtual/entry?key=info@alias.test").wants("restricted to keys of shop.test")
	d.press("Log out").logIn(d.token).press("Tokens").wants("the addresses of shop.test")
	d.press("Edit").keys("May change", " ").press("Save rights").wants("new rights of ada", "may only read the addresses of shop.test")
	d.press("Revoke").press("Revoke token").wants("ada no longer works")
	d.press("Log out").logIn(made).wants("invalid or revoked").logIn(d.token)
}

// meetConflict ensures that a colleague's change is overwritten by choice alone, and not after the browser's Back.
func (d desk) meetConflict() {
	d.open("/tables/virtual/entry?key=info@alias.test").add("Recipients", "\rme@c.test")
	d.kimWrites("info", "kim@c.test")
	d.press("Save").wants("Current version By kim", "kim@c.test", "Your version").leadsTo(chromedp.NavigateBack()).press("Save")
	d.postfixGets("info", "kim@c.test")
	d.add("Recipients", "\rme@c.test")
	d.kimWrites("info", "again@c.test")
	d.press("Save").press("Replace it with my version").wants("Saved.")
	d.postfixGets("info", "kim@c.test, me@c.test")
}

// changeRules ensures that the browser's Back does not put old rules beside the digest of a colleague's new ones.
func (d desk) changeRules() {
	write := func(text string) { d.relay.Must(text, "table", "import", "rules", "-", "--type", "regexp", "--force") }
	write("/a/ OK\n")
	d.open("/tables/rules/import").add("Rules", "/me/ OK")
	write("/a/ OK\n/kim/ OK\n")
	d.press("Preview changes").wants("since you opened them", "/kim/", "Replace them with my version").leadsTo(chromedp.NavigateBack())
	d.add("Rules", "/again/ OK").press("Preview changes").press("Import these").wants("Saved.", "/kim/", "/again/")
}
