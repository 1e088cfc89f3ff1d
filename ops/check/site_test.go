package check_test

import (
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
	"postraft/ops/check"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// params holds main.cf parameters by name.
type params map[string]string

// texts holds the source text of raft tables by name.
type texts map[string]string

// unreadableTable is not a raft table, and every lookup in it fails.
const unreadableTable = "hash:/etc/postfix/private"

// baseParams returns a main.cf that gives each role to a raft table, and the defaults of Postfix that the checks read.
func baseParams() params {
	return params{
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
mailman  unix - n n - - pipe user=nobody argv=/bin/true
`

// baseTexts returns the tables of a site that has no problems.
func baseTexts() texts {
	return texts{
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

// A version holds the raft tables at one time.
type version map[string]*fsm.Table

func (v version) table(name string) *fsm.Table {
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

// A site is the difference between a host and the base configuration.
type site struct {
	params params
	more   texts                        // further lines of the tables
	files  texts                        // the local tables, by path
	sees   func(table, key string) bool // see check.NewSite
}

// open returns the site and its tables.
func (s site) open(t *testing.T) (*check.Site, version) {
	t.Helper()
	tables := version{}
	for _, name := range s.tableNames() {
		tables[name] = parseTable(t, name, baseTexts()[name]+"\n"+s.more[name])
	}
	return check.NewSite([]check.Instance{s.instance(t)}, s.sees), tables
}

func (s site) tableNames() []string {
	all := baseTexts()
	maps.Copy(all, s.more)
	return slices.Sorted(maps.Keys(all))
}

func (s site) instance(t *testing.T) check.Instance {
	t.Helper()
	parameters := baseParams()
	parameters["proxy_read_maps"] = "proxy:raft:" + strings.Join(s.tableNames(), " proxy:raft:")
	maps.Copy(parameters, s.params)
	config, err := conf.Load(conf.Source{Dir: "/nonexistent/postfix", Parameters: parameters, MasterCF: masterCF})
	if err != nil {
		t.Fatal(err)
	}
	return check.Instance{
		Tracer: route.Tracer{
			Config:   config,
			Lookup:   s.files.lookUp,
			ReadFile: s.files.read,
			Exists:   func(string) bool { return true },
		},
		RaftTable: raftTable,
		Mentions:  func() map[string]string { return nil },
		Batch:     func(work func()) { work() },
	}
}

// raftTable implements check.Instance.RaftTable. local(8) does not use proxymap for its aliases, so they are a mirror.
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
func (files texts) lookUp(query route.Query) (route.Answer, error) {
	if query.Table == unreadableTable {
		return route.Answer{}, errors.New("permission denied")
	}
	for line := range strings.Lines(files[strings.TrimPrefix(query.Table, "texthash:")]) {
		if value, isFound := strings.CutPrefix(line, query.Key+" "); isFound {
			return route.Answer{Found: true, Value: strings.TrimSpace(value)}, nil
		}
	}
	return route.Answer{}, nil
}

func (files texts) read(path string) ([]byte, error) {
	return []byte(files[path]), nil
}

func (files texts) readSource(table string) (check.Source, error) {
	_, path, _ := strings.Cut(table, ":")
	return check.Source{Path: path, Text: []byte(files[path])}, nil
}

// changeOf returns the change for the write "TABLE KEY VALUE", or the deletion "TABLE KEY". For a pattern table, KEY VALUE
// replaces all rules.
func changeOf(t *testing.T, before version, write string) check.Change {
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
		Before:  before.table,
		After:   after.table,
		Entries: map[string]iter.Seq[fsm.Change]{name: fsm.DiffItems(before[name], after[name])},
	}
}

// review returns the report for a write; see changeOf.
func (s site) review(t *testing.T, write string) check.Report {
	t.Helper()
	opened, tables := s.open(t)
	return opened.Review(t.Context(), changeOf(t, tables, write))
}

// audit returns the report for the named tables, or for all.
func (s site) audit(t *testing.T, names ...string) check.Report {
	t.Helper()
	opened, tables := s.open(t)
	return opened.Audit(t.Context(), tables.table, names)
}

// summarize returns "KIND KEY" for each problem, sorted and separated by commas. The table stands in for a missing key.
func summarize(report check.Report) string {
	var lines []string
	for _, problem := range report.Problems {
		subject := problem.Key
		if subject == "" {
			subject = problem.Table
		}
		lines = append(lines, string(problem.Kind)+" "+subject)
	}
	slices.Sort(lines)
	return strings.Join(lines, ", ")
}
