package postfix

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// This file has the tasks of TestConsole in which a slip could give mail or a login to the wrong person, or a page could mislead.

// mishaps returns those tasks. Every run has all of them.
func (d desk) mishaps() []task {
	return []task{
		{name: "end-departure", do: d.endDeparture},
		{name: "person-as-list", do: d.mistakePersonForList},
		{name: "undo-departure", do: d.undoDeparture},
		{name: "corrected-departure", do: d.undoCorrectedDeparture},
		{name: "shrunk-list", do: d.shrinkList},
		{name: "two-tabs", do: d.editTokenTwice},
		{name: "balancer", do: d.useBalancer},
	}
}

// endDeparture extends and then ends the forward of a person who has an alias and a previous name.
func (d desk) endDeparture() {
	d.open("/arrival").keys("Address", "jo.ash@alias.test").keys("Deliver to", "u7@corp.test").keys("Other addresses", "jo@alias.test")
	d.press("Preview changes").press("Add jo.ash").press("Change of name").keys("New address", "jo.orr@alias.test")
	d.press("Preview changes").press("Rename to").press("This person is leaving")
	d.keys("Reject it", kb.ArrowDown).keys("Successor", "erin@corp.test").keys("Last day", "01012099").press("Preview changes")
	d.press("Remove jo.orr").wants("Departure. The mail for jo.orr@alias.test, jo.ash@alias.test, jo@alias.test", "the mail is rejected")
	names := []string{"jo.orr", "jo.ash", "jo"}

	erase := strings.Repeat(kb.Backspace, len(time.DateTime))
	d.press("Change the end date").wants("also applies to their other addresses").add("Expires", erase+"2098-06-15 12:00").press("Save")
	d.wants("Saved.", "until 15 Jun 2098").lacks("(until")
	for _, name := range names {
		d.postfixGets(name, "erin@corp.test")
	}

	d.press("End it now").wants("Saved.", "ended 3 forwards").lacks("is forwarded to")
	for _, name := range names {
		d.postfix.wantRcpt("a@b.test", name+"@alias.test", "550")
	}
}

// mistakePersonForList enters the address of a person on holiday, and her alias, where a list belongs.
func (d desk) mistakePersonForList() {
	const warning = "Somebody gains mail that may not be meant for them"
	d.open("/arrival").keys("Address", "jane@alias.test").keys("Deliver to", "u8@corp.test").keys("Other addresses", "sunny@alias.test")
	d.press("Preview changes").press("Add jane")
	d.relay.Must("", "put", "virtual", "jane@alias.test", "u8@corp.test, eve@corp.test", "--expires", "7d")
	for list, want := range map[string]string{"jane@alias.test": "is a person's, and not a list", "sunny@alias.test": warning} {
		d.open("/person?address=bob@alias.test").keys("Add to a list", list).leadsTo(chromedp.KeyEvent(kb.Enter)).wants(want)
		d.open("/arrival").keys("Address", "dave@alias.test").keys("Deliver to", "dave@corp.test").keys("Lists", list)
		d.press("Preview changes").wants(want)
	}
	d.relay.Must("", "delete", "virtual", "jane@alias.test", "--temporary")
	d.postfixGets("jane", "u8@corp.test")
	d.postfixGets("sunny", "jane@alias.test")
}

// undoDeparture undoes a departure after a colleague has edited one of the person's lists, and reads the history.
func (d desk) undoDeparture() {
	// The person's page also shows the changes of earlier rounds, so each round needs another person.
	name := []string{"lea", "mia", "pia", "zoe"}[d.round]
	address := name + "@alias.test"
	mailbox := name + "@corp.test"

	d.open("/arrival").keys("Address", address).keys("Deliver to", mailbox).keys("Lists", "sales@alias.test, info@alias.test")
	d.press("Preview changes").press("Add " + name).wants("help-desk added a new person, " + address)
	d.press("Holiday forward").keys("Forward to", "eve@corp.test").keys("Last day", "01012099").press("Save the forward")
	d.keys("They may read", " ").press("Save the forward").press("Show this address")
	d.wants("Holiday forward. The mail for "+name+"@", "goes to "+mailbox)
	d.press("End it now").wants("help-desk ended a forward in virtual: "+address).lacks("deleted", "Deleted")

	d.press("This person is leaving").press("Preview changes").press("Remove " + name)
	d.kimWrites("sales", "ann@corp.test, eve@corp.test")
	d.press("Undo").press("Undo the rest").wants("Undone.", address+" has not rejoined sales@alias.test.")
	d.postfixGets("info", "ann@corp.test, "+address)
}

// undoCorrectedDeparture records a departure after a typing error, changes its end date in another time zone, and undoes the departure.
func (d desk) undoCorrectedDeparture() {
	name := []string{"rita", "rosa", "rhea", "ruth"}[d.round]
	address := name + "@alias.test"
	mailbox := name + "@corp.test"
	aliases := address + " " + mailbox + "\nsunshine@alias.test " + address + "\nsales@alias.test ann@corp.test, " + address + "\n"
	d.relay.Must(aliases, "table", "import", "virtual", "-", "--merge")

	typo := "x" + address
	d.open("/departure").keys("Address", typo).keys("Reject it", kb.ArrowDown).keys("Successor", "erin@corp.test")
	d.keys("Last day", "01012099").keys("Time zone", "Asia/Tok").press("Preview changes").wants("There is no mailbox or alias " + typo)
	d.add("Address", strings.Repeat(kb.Backspace, len(typo))+address).press("Preview changes")
	d.keys("End the addresses that are not handed over", " ").press("Remove " + name)
	d.wants("Saved.", "1 Jan 2099, 23:59 in Asia/Tokyo").lacks("Holiday forward")

	erase := strings.Repeat(kb.Backspace, len(time.DateTime))
	d.press("Change the end date").lacks("Holiday forward").add("Expires", erase+"2098-06-15").press("Save")
	d.wants("15 Jun 2098, 23:59 in Asia/Tokyo", "help-desk changed the end date of 2 forwards")

	d.press("Undo: help-desk recorded that "+address).press("Undo the change").wants("Undone.", "help-desk undid the departure of "+address)
	d.postfixGets(name, mailbox)
	d.postfixGets("sunshine", address)
	d.postfixGets("sales", "ann@corp.test, "+address)

	// The other tasks enter their dates in the relay's time zone.
	d.must(chromedp.Call(d.ctx, network.DeleteCookies, network.DeleteCookiesParams{Name: "__Host-postraft-zone", URL: d.url}))
}

// shrinkList removes all but an external member from a list, and adds another one.
func (d desk) shrinkList() {
	d.relay.Must("", "put", "virtual", "chess@alias.test", "bob@alias.test, guest@corp.test")
	d.open("/person?address=chess@alias.test").press("Remove bob@").wants("Saved.", "Members of this list").lacks("is leaving")
	d.keys("Add a member", "eve@corp.test").leadsTo(chromedp.KeyEvent(kb.Enter)).wants("Saved.")
	d.postfixGets("chess", "guest@corp.test, eve@corp.test")
}

// editTokenTwice saves the form of a token that has lost a right since the form was opened.
func (d desk) editTokenTwice() {
	d.relay.Must("", "token", "create", "temp", "--write")
	d.open("/people/edit?name=temp").keys("Only these domains", "shop.test")
	d.relay.Must("", "token", "set", "temp", "--write=false")
	d.press("Save rights").wants("somebody else has changed this token", "Current version temp may only read")
	d.press("Keep this version").wants("may only read all tables").lacks("shop.test")
	d.relay.Must("", "token", "revoke", "temp")
}

// A slowBalancer sends each request to the next of some relays, as nginx does. It can withhold a reply until the browser gives up.
type slowBalancer struct {
	relays   []string // the addresses of their APIs
	requests atomic.Int64

	holdsNext atomic.Bool
	heldCh    chan struct{} // gets an element when a reply is being withheld
}

func (b *slowBalancer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	relay := b.relays[b.requests.Add(1)%int64(len(b.relays))]
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: relay})
	proxy.Transport = &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	if r.Method != http.MethodPost || !b.holdsNext.Swap(false) {
		proxy.ServeHTTP(w, r)
		return
	}
	proxy.ServeHTTP(httptest.NewRecorder(), r)
	b.heldCh <- struct{}{}
	<-r.Context().Done()
}

// pressTwice presses the focused button, and presses it again before the browser has got the reply.
func (d desk) pressTwice(balancer *slowBalancer) *browser {
	d.t.Helper()
	balancer.holdsNext.Store(true)
	inBrowser(d.browser, chromedp.KeyEvent(kb.Enter))
	select {
	case <-balancer.heldCh:
	case <-time.After(testkit.Patience):
		d.t.Fatal("the browser has not sent the form")
	}
	return d.leadsTo(chromedp.KeyEvent(kb.Enter))
}

// useBalancer clicks twice and logs out, while each request reaches another relay.
func (d desk) useBalancer() {
	balancer := &slowBalancer{heldCh: make(chan struct{}, 1)}
	nodes := newClusterWith(d.t, func(n *kit.Agent) {
		api := testkit.FreePort(d.t)
		n.Args = append(n.Args, "--api", api)
		balancer.relays = append(balancer.relays, api)
	})
	nodes[0].Must("sales@alias.test ann@corp.test, eve@corp.test\n", "table", "import", "virtual", "-")
	front := httptest.NewTLSServer(balancer)
	defer front.Close()
	home := d.url
	d.url = front.URL
	defer func() {
		// The cookie of a host is the same for all ports.
		d.url = home
		d.open("/").logIn(d.token)
	}()
	d.open("/").logIn(nodes[0].Must("", "token", "create", "desk", "--write", "--admin"))

	d.open("/person?address=bob@alias.test").keys("Add to a list", "sales@alias.test")
	d.pressTwice(balancer).wants("Saved.").lacks("already")
	d.press("Tokens").keys("Name", "ada").reach("Create token")
	d.pressTwice(balancer).wants("Token created.").lacks("already")
	made := inBrowser(d.browser, chromedp.Evaluate[string](`document.querySelector("textarea").value`))
	d.press("Log out").logIn(made).wants("ada")

	stored, err := chromedp.Call(d.ctx, network.GetCookies, network.GetCookiesParams{})
	d.must(nil, err)
	d.press("Log out")
	for _, cookie := range stored.Cookies {
		copied := network.SetCookieParams{Name: cookie.Name, Value: cookie.Value, URL: d.url, Path: "/", Secure: new(true)}
		d.must(chromedp.Call(d.ctx, network.SetCookie, copied))
	}
	for _, relay := range balancer.relays {
		d.url = "https://" + relay
		d.open("/tables").wants("Log in").lacks("virtual")
	}
}
