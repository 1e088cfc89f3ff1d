package postfix

import (
	"errors"
	"fmt"
	"strings"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"postraft/dict/base/testkit"
)

// This file has the tasks of TestConsole that concern people, delegates and several relays.

// addAnna adds a person with a private forward, a second address and a list.
func (d desk) addAnna() {
	d.relay.Must("anna.berg@alias.test ab@corp.test, anna@private.test\njobs@alias.test anna.berg@alias.test\n"+
		"team@alias.test anna.berg@alias.test, bob@alias.test\n", "table", "import", "virtual", "-", "--merge")
}

// removeLeaver finds a person by name, removes her, and undoes that.
func (d desk) removeLeaver() {
	d.addAnna()
	d.press("Find a person").keys("Search all", "anna berg").press("Find").press("anna.berg@")
	d.wants("anna@private.test", "Other addresses", "jobs@alias.test", "Lists", "team@alias.test", "History")
	d.press("This person is leaving").press("Preview changes").wants("would change 3 entries")
	d.keys("End the addresses that are not handed over", " ")
	d.press("Remove anna").wants("Saved.", "Rejected")
	d.postfix.wantRcpt("a@b.test", "anna.berg@alias.test", "550")
	d.postfixGets("team", "bob@alias.test")
	d.press("Undo").press("Undo the change").wants("Undone.")
	d.postfix.wantRcpt("a@b.test", "jobs@alias.test", "250")
}

// changeLists finds a person in the list of people, and moves him from one list to another.
func (d desk) changeLists() {
	d.addAnna()
	d.relay.Must("", "put", "virtual", "all@alias.test", "team@alias.test, info@alias.test")
	d.press("People").lacks("team@").press("bob@alias.test").wants("all@alias.test through team@alias.test")
	d.keys("Add to a list", "sails@alias.test"+kb.Tab).leadsTo(chromedp.KeyEvent(kb.Enter)).wants("There is no list sails@").press("Cancel")
	d.keys("Add to a list", "sales@alias.test").leadsTo(chromedp.KeyEvent(kb.Enter)).wants("Saved.")
	d.postfixGets("sales", "ann@corp.test, bob@corp.test, bob@alias.test")
	d.press("Remove from team@").wants("Saved.").lacks("through team@")
	d.postfixGets("team", "anna.berg@alias.test")
}

// followCareer lets a person arrive, change her name and leave with her token. It uses a phone, whose screen the forms fill.
func (d desk) followCareer() {
	d.use(screen{width: 390, theme: d.theme})
	d.open("/person?address=ida@alias.test").press("Add this person").keys("Deliver to", "ida@corp.test").keys("Lists", "sales@alias.test")
	d.press("Preview changes").wants("would change 2 entries", "Gains: ida@corp.test")
	d.wantsPreviewInView()
	d.press("Add ida").wants("Saved.")
	d.postfixGets("sales", "ann@corp.test, bob@corp.test, ida@alias.test")

	d.press("Change of name").keys("New address", "ida.orr@alias.test").press("Preview changes").press("Rename to").wants("Saved.")
	d.postfixGets("ida", "ida.orr@alias.test")
	d.postfixGets("ida.orr", "ida@corp.test")

	d.relay.Must("", "token", "create", "ida@alias.test")
	d.press("This person is leaving").press("Preview changes").wants("Loses: ida@corp.test")
	d.wantsPreviewInView()
	d.lacks("End these").lacks("End the addresses")
	d.keys("Revoke the token", " ").press("Remove ida").wants("Saved.").press("Tokens").lacks("ida@")
	d.postfix.wantRcpt("a@b.test", "ida@alias.test", "550")
}

func (d desk) wantsPreviewInView() {
	const isInView = `(top => top >= 0 && top < innerHeight)(document.querySelector("main h2 ~ :not(input)").getBoundingClientRect().top)`
	testkit.Eventually(d.t, "the preview is in view", func() error {
		if !inBrowser(d.browser, chromedp.Evaluate[bool](isInView)) {
			return errors.New("it is off the screen")
		}
		return nil
	})
}

func (d desk) mistypeHoliday() {
	d.press("Holiday forward").keys("Address", "bbo@alias.test").keys("Forward to", "eve@corp.test").keys("Last day", "01012099")
	d.keys("Keep a copy", " ").press("Save the forward").wants("Is it mistyped?", "Nobody gets it after 1 Jan 2099")
	d.postfixGets("bbo", "")
}

func (d desk) forwardToSuccessor() {
	d.addAnna()
	d.press("Departing user").keys("Address", "anna.berg@alias.test").keys("Reject it", kb.ArrowDown).keys("Successor", "bob@alias.test")
	d.keys("Last day", "01012099").press("Preview changes")
	d.reach("Successor") // The preview above has a link with the same name as the check box.
	d.keys("jobs@", " ").press("Preview changes").press("Remove anna").wants("Saved.")
	d.postfixGets("anna.berg", "bob@alias.test")
	d.relay.Must("", "delete", "virtual", "anna.berg@alias.test", "--temporary")
	d.postfix.wantRcpt("a@b.test", "anna.berg@alias.test", "550")
	d.postfixGets("jobs", "bob@alias.test")
}

// answerWithNewAddress uses a new address each time, because smtpd(8) caches how it has resolved one.
func (d desk) answerWithNewAddress() {
	address := fmt.Sprint(d.theme, d.width, "@alias.test")
	d.relay.Must("", "put", "virtual", address, "mover@corp.test")
	d.open("/departure?address="+address).keys("Reject it", kb.ArrowDown+kb.ArrowDown).keys("Successor", "anna@new.test")
	d.press("Preview changes").press("Remove " + address).wants("Saved.")
	d.open("/changes").wants(address+" has left", "The new address is anna@new.test").lacks("Deleted: " + address)
	if reply, err := d.postfix.Rcpt("a@b.test", address); !strings.Contains(reply, "moved to anna@new.test") {
		d.t.Errorf("%s gets %q, %v", address, reply, err)
	}
}

// editDuringHoliday takes a member out of a list that has a forward.
func (d desk) editDuringHoliday() {
	erase := func(text string) string { return strings.Repeat(kb.Backspace, len(text)) }
	d.relay.Must("", "put", "virtual", "sales@alias.test", "ann@corp.test, eve@corp.test, bob@corp.test", "--expires", "7d")
	d.open("/tables/virtual/entry?key=sales@alias.test").add("Recipients until", erase("\nbob@corp.test")).press("Save")
	d.wants("bob@corp.test gets this mail again").add("Recipients afterwards", erase("\nbob@corp.test")).press("Save").wants("Saved.")
	d.postfixGets("sales", "ann@corp.test, eve@corp.test")
	d.press("End it now")
	d.postfixGets("sales", "ann@corp.test")
}

func (d desk) addUmlautDomain() {
	const ascii = "xn--bcher-kva.test"
	d.open("/domains/new").keys("Domain name", "bücher.test").keys("Postmaster", "ann@corp.test").press("Preview the entries")
	d.wants("also spell this domain " + ascii).press("Add bücher").wants("also spelled")
	d.postfix.wantRcpt("a@b.test", "postmaster@"+ascii, "250")

	d.open("/tables/senders/block").keys("Sender", "x@bücher.test").press("Block this").wants("both spellings").press("Block this")
	d.postfix.wantRcpt("x@"+ascii, "info@alias.test", "554")
	d.press("Undo").lacks("Delete that many").press("Undo the change").wants("Undone.")
	d.open("/domains/remove?name=" + ascii).press("Remove xn--").wants("ann@corp.test no longer gets the mail for")
}

func (d desk) renameKey() {
	d.relay.Must("", "put", "virtual", "help@alias.test:", "ann@corp.test")
	d.open("/").wants("Problems 1 found").press("Problems").wants("This entry never applies").press("Fix")
	d.add("Address", kb.Backspace).press("Preview changes").press("Rename to").wants("Saved.")
	d.postfixGets("help", "ann@corp.test")
}

func (d desk) workAsDelegate() {
	delegate := d.relay.Must("", "token", "create", "own", "--write", "--domain", "alias.test", "--table", "virtual")
	d.kimWrites("info", "kim@corp.test")
	d.relay.Must("a@alias.test a@corp.test\na@other.test a@corp.test\n", "table", "import", "virtual", "-", "--merge")
	d.press("Log out").logIn(delegate).press("Domains").press("alias.test").press("New alias").keys("Address", "jobs")
	d.keys("Recipients", "bob@alias.test").press("Save").wants("Saved.", "Accepted").lacks("not followed", "may not see")
	d.postfixGets("jobs", "bob@alias.test")
	d.press("Changes").press("Undo: kim").wants("Undone.").press("Log out").logIn(d.token)
	d.relay.Must("", "token", "revoke", "own")
}

func (d desk) searchLog() {
	d.kimWrites("info", "sought@c.test")
	d.kimWrites("sales", "another@c.test")
	d.press("Changes").keys("Address", "sought@c.test").press("Show").wants("kim changed an entry").lacks("another@")
}

// compareRelays uses the console of a node without Postfix, in a site whose two relays differ.
func (d desk) compareRelays() {
	api := fmt.Sprintf("127.0.0.1:%d", testkit.FreePorts(d.t, 1))
	_, nodes := startMixedSite(d.t, "--api", api)
	bare := nodes[2]
	bare.Must("", "put", "virtual", "typo@alias.test", "bxo@relay.test", "--force")
	home := d.url
	d.url = "https://" + api
	defer func() {
		// The cookie of a host is the same for all ports.
		d.url = home
		d.open("/").logIn(d.token)
	}()

	d.open("/").logIn(bare.Must("", "token", "create", "desk"))
	d.keys("Address", "alias@alias.test").press("Trace").wants("Accepted for box@relay.test", "Step by step on n1")
	d.keys("Relay Automatic", "n2").press("Trace").wants("Step by step on n2").lacks("box@relay.test")
	d.press("Problems").wants("bxo@relay.test", "On the relay n1.")
	d.press("Relays").wants("2 different configurations", "Without Postfix n3").lacks("relay_domains")
	d.keys("Show what differs", kb.Enter).look().wants("relay_domains", "slow/unix").lacks(relayPassword)
}
