package server

import (
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
)

// newSiteDeskWith is newSiteDesk with more lines in main.cf, and with further empty tables.
func newSiteDeskWith(t *testing.T, lines string, names ...string) (*localClient, *remote) {
	host := &mta.Host{}
	mainCF := hosttest.SiteMainCF + "  $relocated_maps\n" + lines + "\n"
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, mainCF, hosttest.SiteMasterCF)})
	n := opstest.NewNode(t, nil)
	for _, table := range append(names, "transport", "access", "clients", "headers") {
		opstest.Import(t, n, table, opstest.Pairs())
	}
	opstest.Import(t, n, "domains", opstest.Pairs("example.com", "OK"))
	opstest.Import(t, n, "recipients", opstest.Pairs("anna.berg@example.com", "OK", "bob@example.com", "OK"))
	opstest.Import(t, n, "aliases", opstest.Pairs("info@example.com", "bob@example.com"))
	local, r := serveRemote(t, n, func(opts *serverOptions) { opts.Postfix = host })
	r.token = token(t, local, api.Token{Name: "desk", Write: true, Admin: true})
	return local, r
}

// as returns the holder of a new token.
func (r *remote) as(local *localClient, wanted api.Token) *remote {
	holder := *r
	holder.token = token(r.t, local, wanted)
	return &holder
}

// linkNamed returns the target of the link with an aria-label, on a page at the top level.
func linkNamed(t *testing.T, page, label string) string {
	t.Helper()
	link := regexp.MustCompile(`href="\.([^"]*)" aria-label="` + regexp.QuoteMeta(label) + `"`).FindStringSubmatch(page)
	if link == nil {
		t.Fatalf("the page has no link %q: %s", label, page)
	}
	return html.UnescapeString(link[1])
}

// TestConsole_UndoIsPreviewed ensures that only the undo of a single entry takes one click.
func TestConsole_UndoIsPreviewed(t *testing.T) {
	simulate(t, testConsoleUndoIsPreviewed)
}

func testConsoleUndoIsPreviewed(t *testing.T) {
	_, r := newSiteDesk(t)
	var text strings.Builder
	for i := range 40 {
		fmt.Fprintf(&text, "d%d.example OK\n", i)
	}
	r.wants(200, "", "PUT", "/v1/tables/domains?merge", text.String())
	undo := undoLink(t, r.shows(true, "Undo", "/changes?table=domains"))
	r.put("aliases", "later@example.com", anna) // The undo of the newest change would ask nothing.
	preview := r.send(200, "To be undone: 40 entries", undo)
	r.send(422, "deletes much of the table", undo, hidden(preview)...)
	r.hasValue("domains", "d7.example", "OK")
	r.send(303, "Undone.", undo, hidden(preview, "force", "on")...)
	r.hasValue("domains", "d7.example", "")
	r.shows(false, undo+`"`, "/changes")
}

// TestConsole_DelegateUndo ensures that a delegate is offered exactly the undos that the delegate may make.
func TestConsole_DelegateUndo(t *testing.T) {
	simulate(t, testConsoleDelegateUndo)
}

func testConsoleDelegateUndo(t *testing.T) {
	local, r := newSiteDesk(t)
	delegate := r.as(local, api.Token{Name: "shop", Write: true, Domains: []string{"shop.example"}})
	for table, text := range map[string]string{
		"aliases":    "a@shop.example bob@example.com\nb@example.com bob@example.com\n",
		"recipients": "c@shop.example OK\nd@shop.example OK\ne@example.com OK\n",
	} {
		r.wants(200, "", "PUT", "/v1/tables/"+table+"?merge", text)
	}
	r.put("access", "x@shop.example", "REDIRECT bob@example.com")
	r.put("access", "x@shop.example", "REJECT")
	delegate.shows(false, "/undo?", "/changes")

	r.wants(200, "", "PUT", "/v1/tables/aliases?merge", "f@shop.example bob@example.com\ng@shop.example bob@example.com\n")
	undo := undoLink(t, delegate.shows(true, "/undo?", "/changes"))
	delegate.send(303, "Undone.", undo, hidden(delegate.send(200, "2 entries", undo), "force", "on")...)
}

// TestConsole_KeepCopy ensures that a holiday forward keeps the recipients from any table, or is refused.
func TestConsole_KeepCopy(t *testing.T) {
	simulate(t, testConsoleKeepCopy)
}

func testConsoleKeepCopy(t *testing.T) {
	local, r := newSiteDeskWith(t, "virtual_alias_maps = inline:{first@example.com=bob@example.com}, proxy:raft:aliases, proxy:raft:later,\n"+
		" inline:{ {anna.berg@example.com = anna.berg@example.com, bob@example.com}, {@example.net = @example.com} }\n"+
		"virtual_alias_domains = example.net", "later")
	r.put("later", "team@example.com", "bob@example.com")
	forward := func(who *remote, status int, text, address string, more ...string) {
		t.Helper()
		who.send(status, text, "/tables/aliases/forward", append(more, "address", address, "to", "eve@elsewhere.example", "until", "7d")...)
	}

	limited := r.as(local, api.Token{Name: "limited", Write: true, Tables: []string{"aliases"}})
	for _, address := range []string{"team@example.com", "anna.berg@example.com"} {
		forward(limited, 422, "a copy cannot be kept", address, "keep_copy", "on")
		r.hasValue("aliases", address, "")
	}
	forward(limited, 303, "Saved.", "team@example.com")
	forward(r, 422, "would have no effect", "first@example.com")

	forward(r, 303, "Saved.", "anna.berg@example.com", "keep_copy", "on")
	r.hasValue("aliases", "anna.berg@example.com", "anna.berg@example.com, bob@example.com, eve@elsewhere.example")
	const path = "/tables/aliases/entry?exact&key=anna.berg@example.com"
	r.send(422, "bob@example.com gets this mail again", path, hidden(r.shows(true, "Temporary", path), "value", "eve@elsewhere.example")...)
	twin := []string{"address", "bob@example.net", "to", "eve@elsewhere.example", "until", "7d", "keep_copy", "on", "mailbox", "on"}
	asked := r.send(422, "Mail for bob@example.com and its lists would not change", "/tables/aliases/forward", twin...)
	r.send(303, "Saved.", "/tables/aliases/forward", hidden(asked, twin...)...)
	r.hasValue("aliases", "bob@example.net", "bob@example.com, eve@elsewhere.example")
}

// TestConsole_EditDuringHoliday ensures that a change of a list with a forward asks whether it should last.
func TestConsole_EditDuringHoliday(t *testing.T) {
	simulate(t, testConsoleEditDuringHoliday)
}

func testConsoleEditDuringHoliday(t *testing.T) {
	_, r := newSiteDesk(t)
	const path, anna, bob, eve = "/tables/aliases/entry?exact&key=hr@example.com", "anna.berg@example.com", "bob@example.com", "eve@x.example"
	r.put("aliases", "hr@example.com", anna+", "+bob)
	form := r.send(303, "Recipients afterwards", "/tables/aliases/forward", "address", "hr@example.com", "to", eve, "until", "7d",
		"keep_copy", "on")

	r.send(422, "new@x.example no longer gets", path, hidden(form, "value", anna+"\n"+bob+"\nnew@x.example")...)
	r.send(422, "only apply if the entry expires", path, hidden(form, "afterwards", anna, "expires", "")...)
	asked := r.send(422, bob+" gets this mail again", path, hidden(form, "value", anna+"\n"+eve)...)
	form = r.send(303, "It then returns to "+anna+".", path, hidden(asked, "afterwards", anna)...)
	r.hasValue("aliases", "hr@example.com", anna+", "+eve)

	asked = r.send(422, anna+" gets this mail again", path, hidden(form, "value", eve)...)
	r.send(303, "It then returns to "+anna+".", path, hidden(asked, "temporary", "on")...)
	r.hasValue("aliases", "hr@example.com", eve)
}

// TestConsole_RemovalEndsDelegation ensures that no token keeps a removed domain, and that none gains or loses another.
func TestConsole_RemovalEndsDelegation(t *testing.T) {
	simulate(t, testConsoleRemovalEndsDelegation)
}

func testConsoleRemovalEndsDelegation(t *testing.T) {
	local, r := newSiteDesk(t)
	r.put("domains", "gone.example", "OK")
	only := r.as(local, api.Token{Name: "only", Write: true, Domains: []string{"gone.example"}, Tables: []string{"aliases"}})
	both := r.as(local, api.Token{Name: "both", Write: true, Domains: []string{"Gone.example", "example.com"}})
	const path, entry = "/domains/remove?name=gone.example", `{"value":"me@elsewhere.example"}`
	r.as(local, api.Token{Name: "weak", Write: true, Tables: []string{"domains"}}).shows(true, "both has rights that you lack", path)

	writer := r.as(local, api.Token{Name: "writer", Write: true})
	preview := writer.shows(true, "only is revoked", path)
	writer.send(422, "both keeps its other domains", path, hidden(preview)...)
	late := r.as(local, api.Token{Name: "late", Write: true, Domains: []string{"gone.example"}})
	preview = writer.send(412, "late is revoked", path, hidden(preview, "tokens", "on")...)
	writer.send(303, "Saved.", path, hidden(preview, "tokens", "on")...)

	only.wants(401, "", "PUT", entryPath("aliases", "@gone.example"), entry)
	late.wants(401, "", "PUT", entryPath("aliases", "@gone.example"), entry)
	both.wants(403, "", "PUT", entryPath("aliases", "@gone.example"), entry)
	both.wants(200, "", "PUT", entryPath("aliases", "me@example.com"), entry)
}

// TestConsole_BothSpellings ensures that a domain with an umlaut is added, blocked and removed in both forms, whichever is typed.
func TestConsole_BothSpellings(t *testing.T) {
	simulate(t, testConsoleBothSpellings)
}

func testConsoleBothSpellings(t *testing.T) {
	local, r := newSiteDesk(t)
	spellings := []string{"bücher.example", "xn--bcher-kva.example"}
	for i, typed := range []string{"Bücher.example", spellings[1]} {
		kind := []string{"class", "relay_domains", "any_recipient", "on"}
		preview := r.send(200, "both spellings", "/domains/new", append(kind, "name", typed)...)
		r.send(303, "which added the domain bücher.example", "/domains/new", hidden(preview, kind...)...)
		user := fmt.Sprint("spam", i, "@")
		r.send(303, "Saved.", "/tables/access/block", hidden(r.send(200, "both spellings", "/tables/access/block", "sender", user+typed))...)
		for _, spelling := range spellings {
			r.hasValue("recipients", "@"+spelling, "OK")
			r.hasValue("access", user+spelling, "REJECT")
		}

		removal := "/domains/remove?name=" + spellings[i]
		r.send(303, "which removed the domain bücher.example", removal, hidden(r.shows(true, "delete 4 entries", removal))...)
	}
	r.shows(true, "which removed the domain", "/changes")

	delegate := r.as(local, api.Token{Name: "own", Write: true, Domains: spellings[:1]})
	delegate.send(422, spellings[1]+"</span> in access", "/tables/access/block", "sender", "x@"+spellings[0])

	// Folding would turn the Unicode form into strasse.example.
	r.send(303, "Saved.", "/tables/access/block", "sender", "xn--strae-oqa.example")
	r.hasValue("access", "strasse.example", "")
}

// TestConsole_ForwardForm ensures that a suggestion for either address is filled in, and that the last day ends in the chosen zone.
func TestConsole_ForwardForm(t *testing.T) {
	simulate(t, testConsoleForwardForm)
}

func testConsoleForwardForm(t *testing.T) {
	_, r := newSiteDesk(t)
	const path = "/tables/aliases/forward"
	r.put("aliases", "info@example.com", anna)
	rest := []string{"until", "2099-01-08", "zone", "America/New_York", "keep_copy", "on"}
	page := r.send(422, "Use bob@example.com", path, append(rest, "address", "bbo@example.com", "to", "anna.berg@example.com")...)
	page = r.send(200, "is filled in", path, hidden(page, append(rest, "correct", "bbo@example.com bob@example.com")...)...)
	r.send(422, "is not a time zone", path, hidden(page, append([]string{"zone", "Mars/Base"}, rest...)...)...)
	r.send(303, "Saved.", path, hidden(page, rest...)...)
	r.wants(200, "2099-01-09T04:59:59Z", "GET", entryPath("aliases", "bob@example.com"), "")

	r.shows(false, "is filled in", "/tables/aliases/entry?key=info@example.com&correct=a@example.com+b@example.com")
}

// TestConsole_PreviewEqualsCommit ensures that a preview has the same rows as the history will, also for entries with two values.
func TestConsole_PreviewEqualsCommit(t *testing.T) {
	simulate(t, testConsolePreviewEqualsCommit)
}

func testConsolePreviewEqualsCommit(t *testing.T) {
	_, r := newSiteDesk(t)
	for key, values := range map[string][2]string{
		"both":   {"a@x.example, b@x.example", "a@x.example, c@x.example"},
		"hidden": {"a@x.example", "c@x.example"},
		"shown":  {"b@x.example", "a@x.example"},
	} {
		r.put("aliases", key+"@example.com", values[0])
		r.wants(200, "", "PUT", entryPath("aliases", key+"@example.com"), `{"value":"`+values[1]+`","expires":"1h"}`)
	}
	rowsOf := func(page string) []string {
		return slices.Sorted(slices.Values(regexp.MustCompile(`(?s)<td class="before".*?(<tr>|</tbody>)`).FindAllString(
			strings.ReplaceAll(page, "</tbody>", "<tr>"), -1)))
	}
	preview := r.shows(true, "would change 3 entries", "/replace?old=a@x.example")
	undo := undoLink(t, r.send(303, "changed 3 entries", "/replace", hidden(preview, "others", "on")...))
	saved := r.shows(true, "Before", strings.Replace(undo, "undo", "change", 1))
	if len(rowsOf(saved)) != 3 || !slices.Equal(rowsOf(preview), rowsOf(saved)) {
		t.Errorf("the preview has %q, the history %q", rowsOf(preview), rowsOf(saved))
	}
}

// TestConsole_FixLeadsToRename ensures that a key that never matches can be corrected, with both of its values.
func TestConsole_FixLeadsToRename(t *testing.T) {
	simulate(t, testConsoleFixLeadsToRename)
}

func testConsoleFixLeadsToRename(t *testing.T) {
	_, r := newSiteDesk(t)
	const wrong, meant = "help@example.com:", "help@example.com"
	r.wants(200, "", "PUT", entryPath("aliases", wrong), `{"value":"bob@example.com","note":"usual"}`)
	r.wants(200, "", "PUT", entryPath("aliases", wrong), `{"value":"anna.berg@example.com","expires":"1h","note":"holiday"}`)
	r.shows(true, "<strong>1</strong> found", "/")

	path := linkNamed(t, r.shows(true, "This entry never applies", "/problems"), "Fix "+wrong)
	r.send(409, "already exists", path, "to", "info@example.com")
	r.send(303, "holiday", path, hidden(r.send(200, "Rename to", path, "to", meant))...)
	r.hasValue("aliases", wrong, "")
	r.hasValue("aliases", meant, "anna.berg@example.com")
	r.wants(200, "", "DELETE", entryPath("aliases", meant)+"?temporary", "")
	r.wants(200, `"note":"usual"`, "GET", entryPath("aliases", meant), "")
	r.shows(true, "<strong>0</strong> found", "/")
}

// TestConsole_DomainPage ensures that a domain shows its next hop despite a catch-all, and completes the address of a new alias.
func TestConsole_DomainPage(t *testing.T) {
	simulate(t, testConsoleDomainPage)
}

func testConsoleDomainPage(t *testing.T) {
	_, r := newSiteDesk(t)
	r.put("transport", "example.com", "relay:[inside.example]:2525")
	r.put("aliases", "@example.com", "rest@elsewhere.example")
	r.shows(true, "relay:[inside.example]:2525", "/domain?name=example.com")
	r.shows(true, "aliases/new?domain=example.com", "/domain?name=example.com")
	form := r.shows(true, "before @example.com", "/tables/aliases/new?domain=example.com")
	r.send(303, "Saved.", "/tables/aliases/entry", hidden(form, "key", "jobs", "value", "a@elsewhere.example")...)
	r.hasValue("aliases", "jobs@example.com", "a@elsewhere.example")
}

// TestConsole_Unchecked ensures that what could not be checked is shown, and needs no confirmation.
func TestConsole_Unchecked(t *testing.T) {
	testkit.Long(t)
	simulate(t, testConsoleUnchecked)
}

func testConsoleUnchecked(t *testing.T) {
	_, r := newSiteDeskWith(t, "virtual_mailbox_domains = boxes.example\nvirtual_mailbox_maps = hash:/nonexistent/boxes\n"+
		"virtual_transport = relay")
	r.send(303, "Not everything could be checked", "/tables/aliases/entry", "key", "a@example.com", "value", "a@boxes.example")
	preview := r.send(200, "Not everything could be checked", "/tables/aliases/import", "text", "b@example.com b@boxes.example\n")
	r.send(303, "Saved.", "/tables/aliases/import", hidden(preview)...)
	r.shows(false, "No problems were found", "/problems")
}

// TestConsole_PlainWords ensures that parameters are named only in the details.
func TestConsole_PlainWords(t *testing.T) {
	simulate(t, testConsolePlainWords)
}

func testConsolePlainWords(t *testing.T) {
	for _, lines := range []string{
		"virtual_alias_domains = example.com\nsmtpd_helo_restrictions = check_helo_access proxy:raft:missing",
		"smtpd_recipient_restrictions = reject_rbl_client list.example, reject",
		"smtpd_recipient_restrictions = reject_non_fqdn_sender, reject_unlisted_recipient",
		"",
	} {
		_, r := newSiteDeskWith(t, lines)
		r.put("domains", "a@b.example", "OK")
		r.namesNoParameters("/", "/problems", "/relays", "/domains", "/?address=info@example.com", "/?address=no@elsewhere.example",
			"/?address=no@example.com", "/person?address=bob@example.com")
	}
}

func (r *remote) namesNoParameters(paths ...string) {
	r.t.Helper()
	hiddenParts := regexp.MustCompile(`(?s)<details.*?</details>|<[^>]*>`)
	for _, path := range paths {
		visible := hiddenParts.ReplaceAllString(r.shows(true, "</main>", path), " ")
		if names := regexp.MustCompile(`\b[a-z]+_[a-z_]+\b`).FindAllString(visible, -1); names != nil {
			r.t.Errorf("%s names %q: %s", path, names, visible)
		}
	}
}

// TestConsole_DelegateAlias ensures that a correct alias gets no warning, although the delegate may not see its transport.
func TestConsole_DelegateAlias(t *testing.T) {
	simulate(t, testConsoleDelegateAlias)
}

func testConsoleDelegateAlias(t *testing.T) {
	local, r := newSiteDesk(t)
	r.put("transport", "example.com", "relay:[inside.example]")
	delegate := r.as(local, api.Token{Name: "own", Write: true, Domains: []string{"example.com"}, Tables: []string{"aliases", "recipients"}})
	page := delegate.send(303, "verdict good", "/tables/aliases/entry", "key", "jobs@example.com", "value", "bob@example.com")
	if strings.Contains(page, "box warn") || strings.Contains(page, "inside.example") || strings.Contains(page, "Not everything") {
		t.Errorf("the delegate sees: %s", page)
	}
}
