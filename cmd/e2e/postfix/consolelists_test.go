package postfix

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"postraft/dict/base/testkit"
)

// This file has the tasks of TestConsole that concern notes, temporary entries, domains and spreadsheets.

// contentOf returns the text of a file that the browser has saved.
func (d desk) contentOf(path string) string {
	d.t.Helper()
	content, err := os.ReadFile(path)
	d.must(nil, err)
	return string(content)
}

// replaceDownload edits a downloaded table, while a colleague adds an entry.
func (d desk) replaceDownload() {
	path := d.open("/tables/virtual").download("Download as text", "virtual.txt")
	d.kimWrites("new", "new@corp.test")
	edited := strings.Replace(d.contentOf(path), "ann@corp.test", "eve@corp.test", 1) + "hr@alias.test a@c.test\n it@alias.test b@c.test\n"
	d.must(nil, os.WriteFile(path, []byte(edited), 0o644))

	d.press("Import").upload(path).keys("Add and update", kb.ArrowDown).press("Preview changes")
	d.wants("Added or changed since your download", "new@alias.test", "joined to the entry above").lacks("To be removed")
	d.add("Lines", strings.Repeat(kb.Backspace, len(" it@alias.test b@c.test\n"))).press("Keep these entries").lacks("joined to")
	d.press("Import these").wants("Saved.")
	d.postfixGets("new", "new@corp.test")
	d.postfixGets("hr", "a@c.test")
	d.postfixGets("info", "eve@corp.test")
}

func (d desk) undoTheRest() {
	d.open("/tables/virtual/import").keys("Lines", "a@alias.test a@c.test\rb@alias.test b@c.test").press("Preview changes")
	d.press("Import these")
	d.kimWrites("b", "later@c.test")
	d.press("Undo").wants("1 entry has been modified", "later@c.test").press("Undo the rest").wants("Undone.")
	d.postfixGets("a", "")
	d.postfixGets("b", "later@c.test")
}

// addTemporary adds an address for a trade fair, and then lets it expire early.
func (d desk) addTemporary() {
	d.press("New alias").keys("Address", "fair@alias.test").keys("Recipients", "ann@corp.test")
	d.keys("Note", "Hannover, hall 4").keys("Expires", "7d").press("Save")
	d.wants("Temporary until", "The forward then ends, and mail for fair@alias.test reaches nobody")
	d.postfixGets("fair", "ann@corp.test")
	d.keys("Search all", "hannover").press("Find").wants("fair@alias.test", "hall 4")

	d.relay.Must("", "put", "virtual", "fair@alias.test", "ann@corp.test", "--expires", "1s")
	testkit.Within(d.t, testkit.LongPatience, "the entry has expired", func() error {
		if out, status := d.relay.Command("", "get", "virtual", "fair@alias.test"); status != 1 {
			return fmt.Errorf("it is %q", out)
		}
		return nil
	})
	d.press("fair@").wants("There is no entry", "ended 1 temporary entry of virtual on expiry")
}

func (d desk) banNetwork() {
	d.relay.Must("192.0.2.0/24 OK\n", "table", "import", "clients", "-", "--type", "cidr", "--force")
	d.open("/tables/clients").press("New").keys("Address or network", "192.0.2.7").keys("Result", "REJECT").keys("Expires", "1h").press("Save")
	d.open("/tables/clients").wants("until").keys("Test a key", "192.0.2.7").press("Test").wants("Result of a lookup REJECT")
	d.press("Delete the").wants("Result of a lookup OK")
}

// correctTypo takes the suggestion for a new alias, and fixes an old one from the list of problems.
func (d desk) correctTypo() {
	d.press("New alias").keys("Address", "shop@alias.test").keys("Recipients", "slaes@alias.test").press("Save")
	d.wants("Did you mean sales@alias.test?", "Nothing was saved")
	d.postfixGets("shop", "")
	d.keys("Note", "typed").leadsTo(chromedp.KeyEvent(kb.Enter)).wants("Did you mean").lacks("suggested address")
	d.press("Use sales@").press("Save").wants("Saved.")
	d.postfixGets("shop", "sales@alias.test")

	d.kimWrites("help", "inof@alias.test")
	d.open("/?address=help@alias.test").wants("bounces", "deciding step")
	d.press("Problems").wants("inof@alias.test").press("Fix").press("Save").press("Problems").wants("No problems were found")
	d.postfixGets("help", "info@alias.test")
}

// manageDomain adds, delegates and removes a domain, and undoes the removal.
func (d desk) manageDomain() {
	const postmaster = "postmaster@new.test"
	d.press("Domains").wants("alias.test Alias domain").press("Add a domain").keys("Domain name", "new.test")
	d.keys("Postmaster", "ann@corp.test").press("Preview the entries").wants("add 3 entries").press("Add new.test").wants("Saved.")
	d.postfix.wantRcpt("a@b.test", postmaster, "250")
	d.postfix.wantRcpt("a@b.test", "nobody@new.test", "550")

	d.keys("Name of the delegate", "owner").press("Create token").wants("the addresses of new.test")

	d.press("Domains").press("new.test").press("Remove the domain").wants("delete 3 entries", postmaster, "owner is revoked")
	d.keys("End their access", " ").press("Remove new.test").wants("ann@corp.test no longer gets the mail for abuse@new.test and " + postmaster).lacks("new.test Alias")
	d.press("Undo").press("Undo the change").wants("Undone.", "revoked the token owner")
	d.postfix.wantRcpt("a@b.test", postmaster, "250")
	d.relay.Must("", "delete", "domains", "new.test")
}

func (d desk) aliasDomain() {
	d.relay.Must("", "put", "domains", "former.test", "OK")
	d.press("Domains").press("former.test").press("Make it an alias").keys("Alias of", "alias.test").press("Preview changes")
	d.wants("would go to the same name in alias.test").press("Make it an alias").wants("Saved.", "Its mail goes to the same name in")
	d.postfix.wantRcpt("a@b.test", "info@former.test", "250")
	d.relay.Must("", "delete", "virtual", "@former.test")
	d.relay.Must("", "delete", "domains", "former.test")
}

func (d desk) deleteSelection() {
	d.relay.Must("old1@alias.test x@c.test\nold2@alias.test y@c.test\n", "table", "import", "virtual", "-", "--merge")
	d.open("/tables/virtual").wants("6 entries").keys("Search keys", "old").press("Find").wants("2 matches")
	d.press("Delete all 2").wants("would delete 2 entries").press("Delete 2 entries").wants("Saved.", "4 entries")
	d.postfixGets("old2", "")

	d.open("/tables/virtual?sort=length&desc=1").press("Address").keys("Select bob@", " ").press("Delete the selected")
	d.press("Delete 1 entry").wants("3 entries")
	d.postfixGets("bob", "")
}

func (d desk) importSpreadsheet() {
	path := filepath.Join(d.t.TempDir(), "export.csv")
	const rows = "Name;Alias;Target;Comment\r\nJörg;joerg@alias.test;j@corp.test;new in May\r\nEve;eve@alias.test;e@corp.test;\r\n"
	d.must(nil, os.WriteFile(path, []byte(rows), 0o644))
	d.open("/tables/virtual/import").upload(path).press("Preview changes").wants("Columns", "Jörg").lacks("Key column")
	d.keys("Wrong columns", kb.Enter).look()
	d.keys("Key column", "Alias").keys("Value column", "Target").keys("Note column", "Comment").press("Use these columns")
	d.wants("add 2, change 0").press("Import these").wants("new in May")
	d.postfixGets("joerg", "j@corp.test")

	d.keys("Search keys", "may").press("Find")
	got := d.contentOf(d.download("Download matches", "virtual.csv"))
	if got != "key,value,note,expires\njoerg@alias.test,j@corp.test,new in May,\n" {
		d.t.Errorf("the download is %q", got)
	}
}

func (d desk) forwardForHoliday() {
	d.press("Holiday forward").keys("Address", "bob@alias.test").keys("Forward to", "eve@corp.test").keys("Last day", "01012099")
	d.keys("Time zone", "Asia/Tok").press("Save the forward")
	d.wants("Temporary until", "1 Jan 2099, 23:59 in Asia/Tokyo", "It then returns to bob@corp.test")
	d.postfixGets("bob", "bob@corp.test, eve@corp.test")
	d.open("/tables/virtual?show=temporary").wants("1 match").press("bob@").press("End it now")
	d.postfixGets("bob", "bob@corp.test")
}

func (d desk) exportLog() {
	d.relay.Must("", "token", "create", "intern")
	d.relay.Must("", "token", "revoke", "intern")
	d.kimWrites("info", "logged@c.test")
	d.press("Changes").wants("created the token intern", "revoked the token intern")
	log := d.contentOf(d.download("Download as CSV", "changes.csv"))
	if !strings.Contains(log, "logged@c.test") || !strings.Contains(log, "intern") {
		d.t.Errorf("the export is %q", log)
	}
}

func (d desk) seeOverview() {
	d.wants("Relays 1 of 1", "Problems", "Recent changes")
	d.leadsTo(chromedp.Navigate(d.statusPage)).wants("The node is healthy", "virtual")
}
