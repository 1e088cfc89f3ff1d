// Package checktest has the sites that the tests of the steps share: one in memory, and one as a checkout on disk. Both are healthy, and a
// test states only how its site differs.
package checktest

import (
	"cmp"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/check"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// Params holds main.cf parameters by name.
type Params map[string]string

// Texts holds the source text of raft tables by name.
type Texts map[string]string

// UnreadableTable is not a raft table, and every lookup in it fails.
const UnreadableTable = "hash:/etc/postfix/private"

// baseParams returns a main.cf that gives each role to a raft table, and the defaults of Postfix that the checks read.
func baseParams() Params {
	return Params{
		"myhostname":          "mx.example.com",
		"myorigin":            "example.com",
		"mydestination":       "local.example",
		"mynetworks":          "127.0.0.0/8",
		"recipient_delimiter": "+",

		"virtual_alias_maps":        "proxy:raft:aliases",
		"virtual_alias_domains":     "proxy:raft:aliases",
		"alias_maps":                "hash:/etc/aliases",
		"relay_domains":             "proxy:raft:domains",
		"relay_recipient_maps":      "proxy:raft:recipients",
		"transport_maps":            "proxy:raft:transport",
		"smtpd_client_restrictions": "check_client_access proxy:raft:hosts, check_client_access proxy:raft:networks",
		"smtpd_sender_restrictions": "check_sender_access proxy:raft:senders",
		"smtpd_restriction_classes": "insiders",
		"insiders":                  "permit_mynetworks, reject",
		"header_checks":             "proxy:raft:headers",
		"smtp_header_checks":        "proxy:raft:outbound",

		"access_map_reject_code":             "554",
		"append_at_myorigin":                 "yes",
		"default_transport":                  "smtp",
		"local_transport":                    "local",
		"parent_domain_matches_subdomains":   "relay_domains, smtpd_access_maps",
		"propagate_unmatched_extensions":     "canonical, virtual",
		"relay_transport":                    "relay",
		"smtpd_null_access_lookup_key":       "<>",
		"smtpd_reject_unlisted_recipient":    "yes",
		"smtpd_relay_restrictions":           "permit_mynetworks reject_unauth_destination",
		"virtual_alias_address_length_limit": "1000",
		"virtual_alias_expansion_limit":      "1000",
		"virtual_alias_recursion_limit":      "1000",
	}
}

const masterCF = `
smtp     inet n - n - - smtpd
pickup   unix n - n - 1 pickup
cleanup  unix n - n - 0 cleanup
qmgr     unix n - n - 1 qmgr
rewrite  unix - - n - - trivial-rewrite
proxymap unix - - n - 1 postraft_proxymap
smtp     unix - - n - - smtp
relay    unix - - n - - smtp
local    unix - n n - - local
lmtp     unix - - n - - lmtp
discard  unix - - n - - discard
error    unix - - n - - error
retry    unix - - n - - error
virtual  unix - n n - - virtual
mailman  unix - n n - - pipe user=nobody argv=/bin/true
`

// baseTexts returns the tables of a site that has no problems.
func baseTexts() Texts {
	return Texts{
		"aliases": `
alias.example anything
sales@example.com ann@example.com, Bob+sales@Example.com
team@alias.example sales@example.com, friend@far.test
short@example.com carol
partner@other.example dave@example.com
@old.example @example.com
moved@example.com erin@old.example`,
		"recipients": `
ann@example.com OK
bob@example.com OK
carol@example.com OK
dave@example.com OK
erin@example.com OK
unused@example.com OK
secret@other.example OK`,
		"domains":   "example.com OK\nother.example OK",
		"local":     "root ann@example.com",
		"transport": "list@example.com mailman:",
		"hosts":     "192.0.2 REJECT",
		"networks":  "198.51.100.0/24 REJECT",
		"senders":   "spam.test REJECT",
		"headers":   "/^Subject: spam/ REJECT",
		"outbound":  "/^Received:/ IGNORE",
	}
}

// A Version holds the raft tables at one time.
type Version map[string]*fsm.Table

// Table implements model.Tables.
func (v Version) Table(name string) *fsm.Table {
	return v[name]
}

// parseTable parses the text of a table. The name determines the type.
func parseTable(t *testing.T, name, text string) *fsm.Table {
	t.Helper()
	types := map[string]string{"networks": dict.TypeCIDR, "headers": dict.TypePCRE, "outbound": dict.TypePCRE, "patterns": dict.TypePCRE}
	typ, isPattern := types[name]
	if !isPattern {
		typ = dict.TypeHash
	}
	content, _, err := pattern.Load(strings.NewReader(text+"\n"), typ, dict.SourceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	entries, err := packed.Build(content.All())
	if err != nil {
		t.Fatal(err)
	}
	return fsm.DraftTable(entries, typ, dict.Settings{})
}

// A Site is the difference between a host and the base configuration.
type Site struct {
	Params Params
	More   Texts                        // further lines of the tables
	Files  Texts                        // the local tables, by path
	Sees   func(table, key string) bool // see model.NewSite
}

// Open returns the site and its tables.
func (s Site) Open(t *testing.T) (*model.Site, Version) {
	t.Helper()
	tables := Version{}
	for _, name := range s.tableNames() {
		tables[name] = parseTable(t, name, baseTexts()[name]+"\n"+s.More[name])
	}
	return model.NewSite([]model.Description{s.Instance(t)}, s.Sees), tables
}

func (s Site) tableNames() []string {
	all := baseTexts()
	maps.Copy(all, s.More)
	return slices.Sorted(maps.Keys(all))
}

// Instance returns the only Postfix instance of the site.
func (s Site) Instance(t *testing.T) model.Description {
	t.Helper()
	parameters := baseParams()
	parameters["proxy_read_maps"] = "proxy:raft:" + strings.Join(s.tableNames(), " proxy:raft:")
	maps.Copy(parameters, s.Params)
	config := conf.Load(conf.Source{Dir: "/nonexistent/postfix", Parameters: parameters, MasterCF: masterCF})
	return model.Description{
		Tracer: route.Tracer{
			Config:   config,
			Lookup:   s.Files.lookUp,
			ReadFile: s.Files.read,
			Exists:   func(string) bool { return true },
		},
		RaftTable: raftTable,
		Mentions:  func() map[string]string { return nil },
		Batch:     func(work func()) { work() },
	}
}

// raftTable implements model.Description.RaftTable. local(8) does not use proxymap for its aliases, so they are a mirror.
func raftTable(table string) string {
	if table == "hash:/etc/aliases" {
		return "local"
	}
	if table == "pcre:/var/lib/postraft-mirrors/headers" {
		return "headers"
	}
	name, isRaft := strings.CutPrefix(dict.TrimProxy(table), "raft:")
	if !isRaft {
		return ""
	}
	return name
}

// lookUp answers for the tables outside postraft. One without a file is empty.
func (files Texts) lookUp(query route.Query) (route.Answer, error) {
	if query.Table == UnreadableTable {
		return route.Answer{}, errors.New("permission denied")
	}
	for line := range strings.Lines(files[strings.TrimPrefix(query.Table, "texthash:")]) {
		if value, isFound := strings.CutPrefix(line, query.Key+" "); isFound {
			return route.Answer{Found: true, Value: strings.TrimSpace(value)}, nil
		}
	}
	return route.Answer{}, nil
}

func (files Texts) read(path string) ([]byte, error) {
	return []byte(files[path]), nil
}

// ReadSource implements model.Description.ReadSource.
func (files Texts) ReadSource(table string) (model.Source, error) {
	_, path, _ := strings.Cut(table, ":")
	return model.Source{Path: path, Text: []byte(files[path])}, nil
}

// ChangeOf returns the change for the write "TABLE KEY VALUE", or the deletion "TABLE KEY". For a pattern table, KEY VALUE
// replaces all rules.
func ChangeOf(t *testing.T, before Version, write string) check.Change {
	t.Helper()
	name, line, _ := strings.Cut(write, " ")
	key, value, hasValue := strings.Cut(line, " ")
	after := maps.Clone(before)
	if dict.IsPattern(before[name].Type) {
		after[name] = parseTable(t, name, line)
	} else {
		var item dict.Item
		if hasValue {
			item = dict.PlainItem([]byte(value))
		}
		editor := before[name].EditItems()
		editor.Set([]byte(key), item)
		after[name] = editor.Table()
	}
	return check.Change{
		Before:  before.Table,
		After:   after.Table,
		Entries: map[string]iter.Seq[fsm.Change]{name: fsm.DiffItems(before[name], after[name])},
	}
}

// Review returns the report for a write; see ChangeOf.
func (s Site) Review(t *testing.T, write string) findings.Report {
	t.Helper()
	opened, tables := s.Open(t)
	return check.Review(t.Context(), opened, ChangeOf(t, tables, write))
}

// Audit returns the report for the named tables, or for all.
func (s Site) Audit(t *testing.T, names ...string) findings.Report {
	t.Helper()
	opened, tables := s.Open(t)
	return check.Audit(t.Context(), opened, tables.Table, names)
}

// Summarize returns "KIND KEY" for each problem, sorted and separated by commas. The table stands in for a missing key.
func Summarize(report findings.Report) string {
	var lines []string
	for _, problem := range report.Problems {
		subject := cmp.Or(problem.Key, problem.Table)
		lines = append(lines, string(problem.Kind)+" "+subject)
	}
	slices.Sort(lines)
	return strings.Join(lines, ", ")
}

// CheckHints ensures that each write causes one problem of a kind, whose hint has the given text. An empty text means that the
// write must cause no problem.
func CheckHints(t *testing.T, s Site, kind api.ProblemKind, hints map[string]string) {
	t.Helper()
	opened, tables := s.Open(t)
	for write, hint := range hints {
		problems := check.Review(t.Context(), opened, ChangeOf(t, tables, write)).Problems
		switch {
		case hint == "" && len(problems) > 0:
			t.Errorf("%s: false alarm: %v", write, problems)
		case hint == "":
		case len(problems) != 1 || problems[0].Kind != kind || !strings.Contains(problems[0].Hint, hint):
			t.Errorf("%s: got %v, want %s with the hint %q", write, problems, kind, hint)
		}
	}
}

// Hosting is a site with mailboxes in mail.example, and a table for each further role.
func Hosting() Site {
	return Site{
		Params: Params{
			"virtual_mailbox_domains":         "proxy:raft:hosted",
			"virtual_mailbox_maps":            "proxy:raft:mailboxes",
			"virtual_transport":               "lmtp:inet:127.0.0.1:24",
			"relocated_maps":                  "proxy:raft:relocated",
			"canonical_maps":                  "proxy:raft:canonical",
			"canonical_classes":               "envelope_recipient",
			"recipient_bcc_maps":              "proxy:raft:bcc",
			"sender_dependent_relayhost_maps": "proxy:raft:relayhosts",
			"smtp_tls_policy_maps":            "proxy:raft:tls",
			"smtpd_recipient_restrictions":    "check_recipient_access proxy:raft:blocked",
		},
		More: Texts{
			"hosted":     "mail.example OK\nempty.example OK\nall.example OK",
			"mailboxes":  "amy@mail.example x\nben@mail.example x\narchive@mail.example x\nnew.name@mail.example x",
			"aliases":    "crew@mail.example amy@mail.example, ben@mail.example\n@all.example all@far.test",
			"canonical":  "old.name@mail.example new.name@mail.example\nwww-data noreply@mail.example",
			"bcc":        "ben@mail.example archive@mail.example",
			"relocated":  "left@mail.example left@far.test",
			"relayhosts": "@mail.example [smart.test]:587",
			"tls":        "far.test encrypt",
			"blocked":    "closed@mail.example REJECT",
		},
	}
}
