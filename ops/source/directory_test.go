package source

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"postraft/dict"
)

// A directory builds the LDIF of a site, with all entries below cn=site,o=x.
type directory struct {
	ldif strings.Builder
}

// siteSettings select the directory, and leave it to query_filter to describe the table.
const siteSettings = "search_base = cn=site,o=x\ndump_filter =\nkey_attribute =\nresult_attribute = forward\n"

func newDirectory() *directory {
	d := &directory{}
	d.ldif.WriteString("dn: o=x\nobjectClass: organization\n\n")
	for _, name := range []string{"reader", "site"} {
		fmt.Fprintf(&d.ldif, "dn: cn=%s,o=x\nobjectClass: device\nobjectClass: extensibleObject\nuserPassword: secret\n\n", name)
	}
	return d
}

func (d *directory) add(name string, lines ...string) {
	fmt.Fprintf(&d.ldif, "dn: cn=%s,cn=site,o=x\nobjectClass: device\nobjectClass: extensibleObject\n%s\n\n",
		name, strings.Join(lines, "\n"))
}

func (d *directory) start(t *testing.T) *strings.Replacer {
	return serveLDIF(t, d.ldif.String(), "never", nil)
}

// members returns the attribute lines of a group.
func members(names ...string) string {
	var lines []string
	for _, name := range names {
		lines = append(lines, "member: cn="+name+",cn=site,o=x")
	}
	return strings.Join(lines, "\n")
}

func siteSource(fill *strings.Replacer, settings string) Source {
	return Source{kind: "ldap", what: "/x", Text: fill.Replace(simpleLDAP + siteSettings + settings + "\n")}
}

// readSite reads a source that must work, and returns its entries beside the sync.
func readSite(t *testing.T, fill *strings.Replacer, settings string) (map[string]string, *Reading) {
	t.Helper()
	reading, err := siteSource(fill, settings).Read(t.Context(), dict.TypeHash, new(atomic.Int64), nil)
	if err != nil {
		t.Fatalf("%q: %v", settings, err)
	}
	entries := map[string]string{}
	for key, value := range reading.All() {
		entries[string(key)] = string(value)
	}
	return entries, reading
}

// TestLDAP_Filters ensures that filters over several attributes, under any of their names, give Postfix's answers with the
// values in Postfix's order.
func TestLDAP_Filters(t *testing.T) {
	t.Parallel()
	d := newDirectory()
	d.add("zoe", "mail: zoe@x", "mailAlias: shared@x", "mailAlias: Z@x", "forward: z2@y", "forward: z1@y", "st: on", "l: user")
	d.add("mallory", "mail: off@x", "mailAlias: shared@x", "forward: off@y", "st: off", "l: user")
	d.add("al", "mailAlias: shared@x", "mail: al@x", "mailAlias: al@x", "description: first", "forward: al@y", "st: on", "l: list")
	d.add("exchange", "mailAlias: SMTP:ex@x", "mailAlias: sip:voice@x", "mailAlias: (p)q@x", "forward: ex@y", "st: on")
	d.add("subtype", "maildrop: sub@x", "forward: sub@y")
	d.add("hidden", "searchOnly: hidden@x", "forward: hidden@y")
	fill := d.start(t)

	keys := []string{"zoe@x", "z@x", "shared@x", "off@x", "al@x", "ex@x", "voice@x", "q@x", "sub@x", "zoe", "al", "none@x"}
	for _, settings := range []string{
		"query_filter = (|(mail=%s)(mailAlias=%s))",
		"query_filter = (&(|(mail=%s)(mailAlias=%S)(cn=%s))(st=on))\nresult_attribute = forward, description, cn",
		"query_filter = (&(|(mail=%s)(mailAlias=%s))(st=on))\nresult_format = %u, %s",
		"query_filter = (|(&(l=user)(mail=%s))(&(l=list)(mailAlias=%s)))",
		"query_filter = (|(&(!(st=off))(mailAlias=%s))(&(unknownAttribute=1)(mail=%s)))",
		"query_filter = (&(mailAlias=%s)(!(mail=%s)))",
		"query_filter = (&(mailAlias=%s)(mail=%s))",
		"query_filter = (!(|(st=off)(!(mail=%s))))",
		"query_filter = (|(mail=%s)(mailAlias=smtp:%s)(mailAlias=\\28p\\29%s)(unknownAttribute=%s))",
		"query_filter = (mail=%s@x)",
		"query_filter = (rfc822Mailbox=%s)",
		"query_filter = (|(0.9.2342.19200300.100.1.3=%s)(commonName=%s))",
		"query_filter = (mailAlias=%s)\nresult_attribute = rfc822Mailbox, forward",
		"query_filter = (|(mail=%s)(mailAlias=%s))\ndump_filter = (forward=*)\nkey_attribute = rfc822Mailbox, mailAlias",
	} {
		if (ldapCase{settings: siteSettings + settings}).compare(t, fill, keys...) == 0 {
			t.Errorf("%q: the table is empty", settings)
		}
	}

	for settings, refusal := range map[string]string{
		"dump_filter = (forward=*)\nkey_attribute = misspelt":   "none of them has a key",
		"dump_filter = (forward=*)\nkey_attribute = searchOnly": "may not read",
		"query_filter = (|(mail=%s)(searchOnly=%s))":            "may not read",
		"query_filter = (uid=%u)":                               "a part of the key",
	} {
		ldapCase{settings: siteSettings + settings, refusal: refusal}.compare(t, fill)
	}
}

// TestLDAP_Capitals ensures that a migrated source omits a key with capitals only if its attribute is case-sensitive, as labeledURI is.
func TestLDAP_Capitals(t *testing.T) {
	t.Parallel()
	d := newDirectory()
	d.add("zoe", "mail: Zoe@x", "labeledURI: Never@x", "labeledURI: Al@x", "forward: zoe@y")
	d.add("al", "labeledURI: al@x", "forward: al@y")
	migrated := siteSource(d.start(t), "query_filter = (|(mail=%s)(labeledURI=%s))")
	migrated.what += CopySuffix
	reading, err := migrated.Read(t.Context(), dict.TypeHash, new(atomic.Int64), nil)
	if err != nil {
		t.Fatal(err)
	}
	var entries []string
	for key, value := range reading.All() {
		entries = append(entries, string(key)+" "+string(value))
	}
	if got, want := strings.Join(entries, "; "), "al@x al@y; zoe@x zoe@y"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestLDAP_Groups ensures that groups are expanded as ldap_table(5) describes.
func TestLDAP_Groups(t *testing.T) {
	t.Parallel()
	d := newDirectory()
	d.add("zoe", "mail: zoe@x", "forward: zoe@y", "l: sales")
	d.add("al", "mail: al@x", "forward: al2@y", "forward: al1@y", "l: sales")
	d.add("guest", "forward: guest@z", "description: guest@terminal")
	d.add("inner", "mail: inner@x", members("zoe", "guest"), "forward: archive@y")
	d.add("outer", "mail: outer@x", "forward: boss@y", members("inner", "gone", "AL", "zoe"))
	d.add("list", "mail: list@x", "description: list@terminal", members("al"))
	d.add("top", "mail: top@x", members("list", "outer"))
	d.add("empty", "mail: empty@x", members("gone"))
	d.add("dynamic", "mail: dynamic@x", "memberURL: ldap:///cn=site,o=x??sub?(l=sales)",
		"memberURL: ldap://elsewhere.invalid/cn=inner,cn=site,o=x", "memberURL: ldap:///cn=gone,o=x??one")
	d.add("narrow", "mail: narrow@x", "memberURL: ldap:///cn=site,o=x?forward?one?(%7C(cn=inner)(cn=al))",
		"memberURL: ldap:///cn=site,o=x?cn?sub")
	fill := d.start(t)

	keys := []string{"zoe@x", "al@x", "inner@x", "outer@x", "list@x", "top@x", "empty@x", "dynamic@x", "narrow@x"}
	const special = "special_result_attribute = member, memberURL\n"
	for _, settings := range []string{
		special,
		special + "result_attribute =\nleaf_result_attribute = mail",
		special + "leaf_result_attribute = mail\nterminal_result_attribute = description",
		special + "result_attribute = mail\nleaf_result_attribute = mail\nresult_format = %u for %U",
		special + "query_filter = (&(mail=%s)(member=*))",
		special + "recursion_limit = 4",
		"terminal_result_attribute = description",
	} {
		if (ldapCase{settings: siteSettings + settings}).compare(t, fill, keys...) == 0 {
			t.Errorf("%q: the table is empty", settings)
		}
	}

	entries, reading := readSite(t, fill, special+"recursion_limit = 3")
	if !strings.Contains(entries["top@x"], "guest@z") || !strings.Contains(strings.Join(reading.Notices, ""), "recursion_limit") {
		t.Errorf("beyond recursion_limit: %q, notices %q", entries["top@x"], reading.Notices)
	}
}

// TestLDAP_GroupCycles ensures that groups which contain each other have each member once and a notice, and that neither they
// nor an exponential nesting keep a sync from finishing.
func TestLDAP_GroupCycles(t *testing.T) {
	t.Parallel()
	d := newDirectory()
	d.add("zoe", "mail: zoe@x", "forward: zoe@y")
	d.add("al", "mail: al@x", "forward: al@y")
	d.add("ping", "mail: ping@x", members("zoe", "pong"))
	d.add("pong", "mail: pong@x", members("PING", "al", "zoe"))
	d.add("self", "mail: self@x", "forward: self@y", "memberURL: ldap:///cn=site,o=x??sub?(cn=self)")
	d.add("fine", "mail: fine@x", members("zoe", "al"))
	d.add("a0", "mail: ladder@x", "forward: ladder@y", members("a1", "b1"))
	for level := 1; level < 50; level++ {
		next := members(fmt.Sprint("a", level+1), fmt.Sprint("b", level+1))
		d.add(fmt.Sprint("a", level), next)
		d.add(fmt.Sprint("b", level), next)
	}
	fill := d.start(t)

	const special = "special_result_attribute = member, memberURL\nrecursion_limit = 60"
	ldapCase{settings: siteSettings + special}.compare(t, fill, "zoe@x", "fine@x")
	ldapCase{settings: siteSettings + special, defers: true}.compare(t, fill, "ping@x")

	entries, reading := readSite(t, fill, special)
	for key, want := range map[string]string{
		"ping@x": "zoe@y,al@y", "pong@x": "zoe@y,al@y", "self@x": "self@y", "ladder@x": "ladder@y",
	} {
		if entries[key] != want {
			t.Errorf("%s is %q, want %q", key, entries[key], want)
		}
	}
	notices := strings.Join(reading.Notices, "\n")
	if !strings.Contains(notices, "cycle") || strings.Contains(notices, "ping") {
		t.Errorf("want a notice about the cycle, without names: %q", notices)
	}
	if remarks := strings.Join(reading.Remarks, "\n"); !strings.Contains(remarks, "cn=ping,cn=site,o=x") {
		t.Errorf("want a remark that names the group: %q", remarks)
	}
}

// TestLDAP_LargeDynamicGroup ensures that a group above the server's size limit has all its members, or else a notice, and that the
// other entries are read in either case.
func TestLDAP_LargeDynamicGroup(t *testing.T) {
	t.Parallel()
	const users = 600
	d := newDirectory()
	for i := range users {
		d.add(fmt.Sprint("u", i), fmt.Sprintf("mail: u%d@x", i), fmt.Sprintf("forward: u%d@y", i), "l: staff")
	}
	d.add("guest", "mail: guest@x")
	d.add("nested", "l: staff", members("guest"))
	d.add("all", "mail: all@x", "memberURL: ldap:///cn=site,o=x??one?(l=staff)")
	fill := d.start(t)

	const special = "query_filter = (mail=%s)\nspecial_result_attribute = member, memberURL\n"
	entries, reading := readSite(t, fill, special+"result_attribute =\nleaf_result_attribute = mail")
	if count := strings.Count(entries["all@x"], "@"); count != users+1 || len(reading.Notices) > 0 {
		t.Errorf("the group has %d members, want %d; notices %q", count, users+1, reading.Notices)
	}

	// The server cannot search for substrings of forward.
	entries, reading = readSite(t, fill, special)
	if entries["u599@x"] != "u599@y" || entries["all@x"] == "" || !strings.Contains(strings.Join(reading.Notices, ""), "lacks members") {
		t.Errorf("a user is %q, and the group has %d bytes; notices %q", entries["u599@x"], len(entries["all@x"]), reading.Notices)
	}
}

// TestLDAP_SampleKeys ensures that the test keys for a comparison include those that the source itself misses.
func TestLDAP_SampleKeys(t *testing.T) {
	t.Parallel()
	d := newDirectory()
	d.add("zoe", "mail: zoe@x", "mailAlias: smtp:sales@x", "uid: zed", "forward: zoe@y", "st: on")
	d.add("al", "mail: al@x", "mailAlias: @other.example", "forward: al@y")
	fill := d.start(t)

	const tooNarrow = "dump_filter = (st=on)\nkey_attribute = mail\n"
	for filter, want := range map[string]string{
		"(rfc822Mailbox=%s)":              "al@x",
		"(|(mail=%s)(mailAlias=smtp:%s))": "sales@x",
		"(|(mail=%s)(uid=%u))":            "zed@x",
		"(|(mail=%s)(mailAlias=@%d))":     "zoe@other.example",
	} {
		settings := tooNarrow + "query_filter = " + filter
		_, reading := readSite(t, fill, settings)
		probe, err := siteSource(fill, settings).SampleKeys(t.Context(), reading.Content)
		if err != nil {
			t.Fatal(err)
		}
		keys := " " + strings.Join(probe.Keys, " ") + " "
		if !strings.Contains(keys, " "+want+" ") || strings.Contains(keys, " zoe@x ") {
			t.Errorf("%s: keys %q, want %s and not the key that was read", filter, probe.Keys, want)
		}
	}
}
