package route_test

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// params holds main.cf parameters by name.
type params map[string]string

// table holds the entries of a lookup table by lower-case key.
type table map[string]string

// tables holds lookup tables by type:name.
type tables map[string]table

// Tables whose lookups always fail.
const (
	failingTable    = "fail:retry"      // the lookup fails in Postfix too
	missingTable    = "hash:missing"    // the table does not exist
	unreadableTable = "hash:unreadable" // the result in Postfix is unknown
)

// annsMailbox is the final recipient of a message to ann@box.test in the base configuration.
const annsMailbox = "ann@box.test virtual:box.test"

// baseParams returns Postfix's defaults, as far as the model reads them, for a host with one domain in each class.
func baseParams() params {
	return params{
		"myorigin":                "local.test",
		"mydomain":                "local.test",
		"mynetworks":              "192.0.2.0/24 [2001:db8::]/32",
		"mydestination":           "local.test",
		"virtual_alias_domains":   "alias.test",
		"virtual_mailbox_domains": "box.test",
		"relay_domains":           "relay.test",
		"local_recipient_maps":    "hash:users",
		"virtual_alias_maps":      "hash:virtual",
		"virtual_mailbox_maps":    "hash:mailboxes",
		"recipient_delimiter":     "+",
		"myhostname":              "mx.local.test",
		"virtual_uid_maps":        "static:5000",
		"virtual_gid_maps":        "static:5000",
		"allow_mail_to_commands":  "alias, forward",
		"allow_mail_to_files":     "alias, forward",
		"allow_percent_hack":      "yes",
		"swap_bangpath":           "yes",

		"local_transport":   "local:local.test",
		"virtual_transport": "virtual",
		"relay_transport":   "relay",
		"default_transport": "smtp",

		"smtpd_relay_restrictions":        "permit_mynetworks reject_unauth_destination",
		"smtpd_delay_reject":              "yes",
		"smtpd_peername_lookup":           "yes",
		"smtpd_reject_unlisted_recipient": "yes",
		"smtpd_null_access_lookup_key":    "<>",
		"postscreen_access_list":          "permit_mynetworks",

		"smtpd_relay_before_recipient_restrictions":       "yes",
		"empty_address_relayhost_maps_lookup_key":         "<>",
		"empty_address_default_transport_maps_lookup_key": "<>",

		"access_map_defer_code":               "450",
		"access_map_reject_code":              "554",
		"defer_code":                          "450",
		"invalid_hostname_reject_code":        "501",
		"unknown_client_reject_code":          "450",
		"non_fqdn_reject_code":                "504",
		"reject_code":                         "554",
		"relay_domains_reject_code":           "554",
		"unknown_local_recipient_reject_code": "550",
		"unknown_relay_recipient_reject_code": "550",
		"unknown_virtual_alias_reject_code":   "550",
		"unknown_virtual_mailbox_reject_code": "550",

		"append_at_myorigin":                 "yes",
		"canonical_classes":                  "envelope_sender, envelope_recipient",
		"double_bounce_sender":               "double-bounce",
		"masquerade_classes":                 "envelope_sender",
		"owner_request_special":              "yes",
		"parent_domain_matches_subdomains":   "mynetworks, relay_domains, smtpd_access_maps",
		"propagate_unmatched_extensions":     "canonical, virtual",
		"recipient_canonical_classes":        "envelope_recipient",
		"sender_canonical_classes":           "envelope_sender",
		"show_user_unknown_table_name":       "yes",
		"smtputf8_enable":                    "yes",
		"virtual_alias_address_length_limit": "1000",
		"virtual_alias_expansion_limit":      "1000",
		"virtual_alias_recursion_limit":      "1000",
	}
}

// baseMasterCF has the services of the base configuration. A later entry of the same name and type replaces one of these.
const baseMasterCF = `
smtp       inet n - n - - smtpd
pickup     unix n - n - 1 pickup
cleanup    unix n - n - 0 cleanup
qmgr       unix n - n - 1 qmgr
rewrite    unix - - n - - trivial-rewrite
proxymap   unix - - n - 1 postraft_proxymap --passthrough proxymap-local
smtp       unix - - n - - smtp
relay      unix - - n - - smtp
scan       unix - - n - - smtp
bounces    unix - - n - - smtp
lmtp       unix - - n - - lmtp
local      unix - n n - - local
virtual    unix - n n - - virtual
error      unix - - n - - error
retry      unix - - n - - error
discard    unix - - n - - discard
`

// baseTables returns the tables that baseParams names.
func baseTables() tables {
	return tables{
		"hash:users":         {"root": "x"},
		"unix:passwd.byname": {"root": "root"},
		"hash:mailboxes": {
			"ann@box.test": "ann/",
			"bob@box.test": "bob/",
		},
		"hash:virtual": {
			"ann@alias.test":  "ann@box.test",
			"team@alias.test": "ann@alias.test, bob@box.test",
		},
	}
}

// lookup implements route.Tracer.Lookup. Tables of type regexp match exact keys too, but ignore partial ones.
func (ts tables) lookup(q route.Query) (route.Answer, error) {
	switch {
	case q.Table == failingTable:
		return route.Answer{}, dict.ErrRetry
	case q.Table == unreadableTable:
		return route.Answer{}, errors.New("permission denied")
	case strings.HasPrefix(q.Table, "static:"):
		return route.Answer{Found: true, Value: strings.TrimPrefix(q.Table, "static:")}, nil
	case q.Partial && strings.HasPrefix(q.Table, "regexp:"):
		return route.Answer{Skipped: true}, nil
	}
	value, found := ts[q.Table][strings.ToLower(q.Key)]
	return route.Answer{Found: found, Value: value, Home: "/home/" + q.Key}, nil
}

// A site is the difference between a Postfix instance and the base configuration.
type site struct {
	params params
	tables tables
	master string              // further entries of master.cf
	files  map[string]string   // contents by path
	edit   func(*route.Tracer) // makes any other change; may be nil
}

// tracer returns a tracer for the instance.
func (s site) tracer(t testing.TB) route.Tracer {
	t.Helper()
	allParams := baseParams()
	maps.Copy(allParams, s.params)
	allTables := baseTables()
	maps.Copy(allTables, s.tables)

	config := conf.Load(conf.Source{
		Parameters: allParams,
		MasterCF:   baseMasterCF + s.master,
	})
	tracer := route.Tracer{
		Config:         config,
		Lookup:         allTables.lookup,
		Exists:         func(table string) bool { return table != missingTable },
		ReadFile:       s.readFile,
		ReadRecipients: s.readFile,
	}
	if s.edit != nil {
		s.edit(&tracer)
	}
	return tracer
}

func (s site) readFile(path string) ([]byte, error) {
	if strings.HasPrefix(path, "/private/") {
		return nil, fs.ErrPermission
	}
	contents, ok := s.files[path]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return []byte(contents), nil
}

// trace traces a message that must be valid.
func (s site) trace(t *testing.T, m route.Mail) route.Result {
	t.Helper()
	result, err := s.tracer(t).Trace(m)
	if err != nil {
		t.Fatalf("Trace(%+v): %v", m, err)
	}
	return result
}

// A traceCase is one message for one site, with the expected result.
type traceCase struct {
	name   string
	params params
	tables tables
	master string
	files  map[string]string
	edit   func(*route.Tracer)

	to      string
	from    string
	client  string
	helo    string
	login   string
	service string

	want want
}

// trace traces the message of the case.
func (tc traceCase) trace(t *testing.T) route.Result {
	t.Helper()
	s := site{params: tc.params, tables: tc.tables, master: tc.master, files: tc.files, edit: tc.edit}
	return s.trace(t, route.Mail{To: tc.to, From: tc.from, Client: tc.client, Helo: tc.helo, Login: tc.login, Service: tc.service})
}

// A want is an expected result. The fields up to unless must match exactly, and the others if they are set.
type want struct {
	outcome    route.Outcome
	otherwise  route.Outcome
	reply      string
	recipients []string // each as "address transport:nexthop"
	unless     []string
	mentions   string // text that the summary or a step must contain

	cause      route.Cause
	copies     []string // the destinations, each as "address transport:nexthop status", with the cause if there is one
	conditions []string // each as "parameter check"
	verdict    string
}

func accepted(recipients ...string) want {
	return want{outcome: route.Accepted, reply: "250 2.1.5 Ok", recipients: recipients}
}

func rejected(reply string) want {
	return want{outcome: route.Rejected, reply: reply}
}

func deferred(reply string) want {
	return want{outcome: route.Deferred, reply: reply}
}

// aborted expects a trace that ends early for the given reason.
func aborted(reason string) want {
	return want{outcome: route.Unknown, mentions: reason}
}

// skipping adds checks that were not evaluated, but leave the outcome certain.
func (w want) skipping(checks ...string) want {
	w.unless = checks
	return w
}

// dependingOn adds checks that were not evaluated, and make the outcome unknown.
func (w want) dependingOn(checks ...string) want {
	w.unless = checks
	w.otherwise = w.outcome
	w.outcome = route.Unknown
	return w
}

// ending adds the destinations.
func (w want) ending(copies ...string) want {
	w.copies = copies
	return w
}

func (w want) because(cause route.Cause) want {
	w.cause = cause
	return w
}

func (w want) onCondition(conditions ...string) want {
	w.conditions = conditions
	return w
}

func (w want) saying(verdict string) want {
	w.verdict = verdict
	return w
}

func (w want) mentioning(text string) want {
	w.mentions = text
	return w
}

// runCases runs each case as a subtest.
func runCases(t *testing.T, cases []traceCase) {
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			tc.want.check(t, tc.trace(t))
		})
	}
}

// check reports each difference between got and w.
func (w want) check(t *testing.T, got route.Result) {
	t.Helper()
	if got.Outcome != w.outcome || got.Otherwise != w.otherwise {
		t.Errorf("outcome is %q, otherwise %q; want %q, otherwise %q", got.Outcome, got.Otherwise, w.outcome, w.otherwise)
	}
	if got.Reply != w.reply {
		t.Errorf("reply is %q, want %q", got.Reply, w.reply)
	}
	if !slices.Equal(got.Unless, w.unless) {
		t.Errorf("unless is %q, want %q", got.Unless, w.unless)
	}

	var recipients []string
	for _, r := range got.Recipients {
		recipients = append(recipients, r.Address+" "+r.Transport)
	}
	if !slices.Equal(recipients, w.recipients) {
		t.Errorf("recipients are %q, want %q", recipients, w.recipients)
	}

	w.checkAnswer(t, got)
	text := narrative(got)
	if !strings.Contains(text, w.mentions) {
		t.Errorf("the trace does not mention %q", w.mentions)
	}
	if t.Failed() {
		t.Logf("trace:\n%s", text)
	}
}

// checkAnswer checks the fields that say what happens if all conditions pass.
func (w want) checkAnswer(t *testing.T, got route.Result) {
	t.Helper()
	var copies []string
	wantResult := cmp.Or(w.otherwise, w.outcome)
	for _, d := range got.Destinations {
		copies = append(copies, strings.TrimSpace(fmt.Sprintf("%s %s %s %s", d.Address, d.Transport, d.Status, d.Cause)))
		if d.Status == route.StatusUnknown && !strings.Contains(d.Reason, "token") {
			wantResult = route.Unknown
		}
	}
	if got.Result != wantResult {
		t.Errorf("result is %q, want %q", got.Result, wantResult)
	}
	if w.copies != nil && !slices.Equal(copies, w.copies) {
		t.Errorf("destinations are %q, want %q", copies, w.copies)
	}
	if w.cause != "" && got.Cause != w.cause {
		t.Errorf("cause is %q, want %q", got.Cause, w.cause)
	}
	if w.verdict != "" && got.Verdict != w.verdict {
		t.Errorf("verdict is %q, want %q", got.Verdict, w.verdict)
	}

	var conditions []string
	for _, c := range got.Conditions {
		conditions = append(conditions, c.Parameter+" "+c.Check)
	}
	if w.conditions != nil && !slices.Equal(conditions, w.conditions) {
		t.Errorf("conditions are %q, want %q", conditions, w.conditions)
	}
}

// narrative returns the steps and the sentences of a result, one per line.
func narrative(result route.Result) string {
	var b strings.Builder
	for _, step := range result.Steps {
		fmt.Fprintf(&b, "%s: %s\n", step.Parameter, step.Why)
	}
	fmt.Fprintf(&b, "%s\n%s\n%s", result.Verdict, result.Assumes, result.Summary)
	return b.String()
}
