package route_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// TestTrace_InvalidMail ensures that Trace refuses a message that no client could send.
func TestTrace_InvalidMail(t *testing.T) {
	cases := map[string]route.Mail{
		"no recipient":        {},
		"null recipient":      {To: "<>"},
		"control character":   {To: "a\nb@box.test"},
		"invalid UTF-8":       {To: "ann@box.test", From: "\xff@far.test"},
		"too long":            {To: strings.Repeat("a", 1001)},
		"client without IP":   {To: "ann@box.test", Client: "mx.far.test"},
		"invalid client name": {To: "ann@box.test", Client: "a..b[192.0.2.1]"},
	}
	for name, mail := range cases {
		t.Run(name, func(t *testing.T) {
			_, err := site{}.tracer(t).Trace(mail)
			if !errors.Is(err, dict.ErrBadSource) {
				t.Errorf("error is %v, want dict.ErrBadSource", err)
			}
		})
	}
}

// TestBare ensures that Bare unwraps a single address and leaves other text alone.
func TestBare(t *testing.T) {
	cases := map[string]string{
		" ann@box.test\r\n":            "ann@box.test",
		"<ann@box.test>":               "ann@box.test",
		`"Lee, Ann" < ann@box.test >`:  "ann@box.test",
		"<>":                           "",
		"bob@box.test, <ann@box.test>": "bob@box.test, <ann@box.test>",
	}
	for input, want := range cases {
		got := route.Bare(input)
		if got != want {
			t.Errorf("Bare(%q) = %q, want %q", input, got, want)
		}
	}
}

// TestTrace_Steps ensures that a trace reports each lookup once, in order, with the entry that answered it.
func TestTrace_Steps(t *testing.T) {
	entry := &route.Entry{Table: "virtual", Key: "ann@alias.test"}
	s := site{params: params{"virtual_transport": "lmtp:store"}, edit: func(p *route.Tracer) {
		lookup := p.Lookup
		p.Lookup = func(q route.Query) (route.Answer, error) {
			answer, err := lookup(q)
			if q.Key == entry.Key {
				answer.Entry = entry
			}
			return answer, err
		}
	}}

	got := s.trace(t, route.Mail{To: "Ann <ann@alias.test>", Client: "192.0.2.1"})
	want := route.Result{
		Address: "Ann <ann@alias.test>",
		Verdict: "Accepted for ann@box.test and handed over by LMTP to store.",
		Result:  route.Accepted,
		Destinations: []route.Destination{{
			Address:   "ann@box.test",
			Transport: "lmtp:store",
			Status:    route.StatusDelivered,
			Reason:    "handed over by LMTP to store",
		}},
		Conditions: []route.Condition{},
		Problems:   []conf.Problem{},
		Service:    "smtp/inet",
		Outcome:    route.Accepted,
		Summary:    "Postfix accepts the mail.",
		Assumes:    "The message comes to the service smtp/inet from a client at 192.0.2.1 that has not logged in.",
		Reply:      "250 2.1.5 Ok",
		Recipients: []route.Recipient{{Address: "ann@box.test", Transport: "lmtp:store"}},
		Steps: []route.Step{
			{
				Parameter: "virtual_alias_domains",
				Why:       "alias.test is a domain that has only aliases.",
			},
			{
				Parameter:      "smtpd_relay_restrictions",
				Why:            "192.0.2.1 is in mynetworks, so the rest of this list is skipped.",
				NamesParameter: true,
			},
			{
				Parameter: "virtual_alias_maps",
				Table:     "hash:virtual",
				Key:       "ann@alias.test",
				Value:     "ann@box.test",
				Why:       "ann@alias.test is an alias for ann@box.test.",
				Found:     true,
				Entry:     entry,
				Decisive:  true,
			},
			{
				Parameter: "virtual_alias_maps",
				Table:     "hash:virtual",
				Key:       "ann@box.test",
				Why:       "hash:virtual has nothing for ann@box.test or @box.test.",
				Detail:    true,
			},
			{
				Parameter: "virtual_mailbox_domains",
				Why:       "box.test is a domain with virtual mailboxes.",
			},
			{
				Parameter: "virtual_transport",
				Why:       "Mail for ann@box.test goes by lmtp to store.",
				HandsOver: route.Recipient{Address: "ann@box.test", Transport: "lmtp:store"},
			},
		},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("result is\n%+v\nwant\n%+v", got, want)
	}
}

// TestTrace_KeyOrder ensures that each kind of table is searched for the keys that its manual page lists, in that order,
// and that no query is repeated.
func TestTrace_KeyOrder(t *testing.T) {
	const probe = "hash:probe"
	cases := []struct {
		name   string
		params params
		want   string // partial keys are in parentheses
	}{
		{
			name:   "virtual(5)",
			params: params{"virtual_alias_maps": probe},
			want:   "root+x@local.test (root@local.test) (root+x) (root) (@local.test)",
		},
		{
			name:   "transport(5)",
			params: params{"transport_maps": probe},
			want:   "root+x@local.test (root@local.test) (local.test) (.test) *",
		},
		{
			name:   "access(5) for an address",
			params: params{"smtpd_recipient_restrictions": probe},
			want:   "root+x@local.test (root@local.test) (local.test) (test) (root+x@) (root@)",
		},
		{
			name:   "access(5) for a client",
			params: params{"smtpd_client_restrictions": probe},
			want:   "mx.far.test (far.test) (test) 203.0.113.5 (203.0.113) (203.0) (203)",
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			var keys []string
			s := site{params: tc.params}
			s.edit = func(p *route.Tracer) {
				p.Lookup = func(q route.Query) (route.Answer, error) {
					if q.Table == probe && q.Partial {
						keys = append(keys, "("+q.Key+")")
					} else if q.Table == probe {
						keys = append(keys, q.Key)
					}
					return baseTables().lookup(q)
				}
			}

			s.trace(t, route.Mail{To: "root+x@local.test", Client: "mx.far.test[203.0.113.5]"})
			got := strings.Join(keys, " ")
			if got != tc.want {
				t.Errorf("keys are %q, want %q", got, tc.want)
			}
		})
	}
}

// TestTrace_Unknown ensures that the trace does not guess where it cannot know what Postfix does.
func TestTrace_Unknown(t *testing.T) {
	runCases(t, []traceCase{
		{
			name:   "unreadable table",
			params: params{"canonical_maps": unreadableTable},
			to:     "ann@box.test",
			want:   aborted("permission denied"),
		},
		{
			name:   "unreadable file",
			params: params{"mydestination": "/private/domains"},
			to:     "ann@box.test",
			want:   aborted("permission denied"),
		},
		{
			name:   "file that includes itself",
			params: params{"mydestination": "/domains"},
			files:  map[string]string{"/domains": "/domains /domains"},
			to:     "ann@box.test",
			want:   aborted("each other"),
		},
		{
			name:   "lookup budget",
			params: params{"virtual_mailbox_domains": "hash:huge"},
			tables: tables{"hash:huge": {"box.test": strings.Repeat("x", 9<<20)}},
			to:     "ann@box.test",
			want:   aborted("lookups"),
		},
	})
}

// TestTrace_Privacy ensures that a Result reveals nothing that the caller may not see.
func TestTrace_Privacy(t *testing.T) {
	const secret = "secret"
	hideTable := func(name string) func(*route.Tracer) {
		return func(p *route.Tracer) {
			p.Hidden = func(table, _ string) bool { return table == name }
		}
	}

	cases := []traceCase{
		{
			name:   "hidden alias",
			tables: tables{"hash:virtual": {"ann@alias.test": secret + "@far.test"}},
			edit:   hideTable("hash:virtual"),
			to:     "ann@alias.test",
			want:   aborted("may not see"),
		},
		{
			name:   "hidden local alias",
			params: params{"alias_maps": "hash:aliases"},
			tables: tables{"hash:aliases": {"root": secret + "@far.test"}},
			edit:   hideTable("hash:aliases"),
			to:     "root@local.test",
			want:   accepted("root@local.test local:local.test").ending("root@local.test local:local.test unknown"),
		},
		{
			name:   "fault of the configuration",
			params: params{"smtpd_helo_required": secret},
			edit:   hideTable("hash:aliases"),
			to:     "ann@box.test",
			want:   deferred("").mentioning("may not see"),
		},
		{
			name:   "foreign address behind a content filter",
			params: params{"content_filter": amavis},
			master: reinjectionService,
			tables: tables{"hash:virtual": {"ann@alias.test": "x@relay.test", "x@relay.test": secret + "@far.test"}},
			edit: func(p *route.Tracer) {
				p.Foreign = func(address string) bool { return strings.HasSuffix(address, "@relay.test") }
			},
			to: "ann@alias.test",
			want: accepted("x@relay.test " + amavis).skipping("an entry of another domain").
				ending("x@relay.test " + amavis + " unknown"),
		},
		{
			name:   "hidden access action",
			params: params{"smtpd_recipient_restrictions": "hash:access"},
			tables: tables{"hash:access": {"box.test": "REJECT " + secret}},
			edit:   hideTable("hash:access"),
			to:     "ann@box.test",
			want:   aborted("may not see"),
		},
		{
			name:   "hidden transport",
			params: params{"transport_maps": "hash:transport"},
			tables: tables{"hash:transport": {"box.test": "smtp:" + secret}},
			edit:   hideTable("hash:transport"),
			to:     "ann@box.test",
			want:   accepted("ann@box.test ").mentioning("may not see the transport"),
		},
		{
			name:   "hidden error transport",
			params: params{"transport_maps": "hash:transport"},
			tables: tables{"hash:transport": {"box.test": "error:" + secret}},
			edit:   hideTable("hash:transport"),
			to:     "ann@box.test",
			want:   aborted("may not see"),
		},
		{
			name:   "hidden failure",
			params: params{"canonical_maps": failingTable},
			edit:   hideTable(failingTable),
			to:     "ann@box.test",
			want:   aborted("may not see"),
		},
		{
			name: "foreign address",
			tables: tables{"hash:virtual": {
				"ann@alias.test": "ann@far.test",
				"ann@far.test":   secret + "@far.test",
			}},
			edit: func(p *route.Tracer) {
				p.Foreign = func(address string) bool { return strings.HasSuffix(address, "@far.test") }
			},
			to:   "ann@alias.test",
			want: accepted("ann@far.test ").skipping("an entry of another domain"),
		},
		{
			name:   "value that Postfix ignores",
			tables: tables{"hash:mailboxes": {"ann@box.test": secret}},
			to:     "ann@box.test",
			want:   accepted("ann@box.test virtual:box.test").mentioning("is a known address"),
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			got := tc.trace(t)
			tc.want.check(t, got)

			encoded, err := json.Marshal(got)
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(string(encoded), secret) {
				t.Errorf("the result reveals the secret: %s", encoded)
			}
		})
	}
}

// TestTrace_MissingInputs ensures that a skipped check says which input it needs, and that a reply names a client as Postfix would.
func TestTrace_MissingInputs(t *testing.T) {
	s := site{
		params: params{
			"smtpd_client_restrictions": "check_client_access hash:access",
			"smtpd_helo_restrictions":   "check_helo_access hash:access",
			"smtpd_sender_restrictions": "check_sender_access hash:access",
		},
		tables: tables{"hash:access": {"203.0.113.9": "REJECT"}},
	}
	var needs []route.Input
	for _, condition := range s.trace(t, route.Mail{To: "ann@box.test"}).Conditions {
		needs = append(needs, condition.Needs)
	}
	if want := []route.Input{route.InputClient, route.InputHelo, route.InputSender}; !reflect.DeepEqual(needs, want) {
		t.Errorf("the conditions need %q, want %q", needs, want)
	}

	const want = "554 5.7.1 <unknown[203.0.113.9]>: Client host rejected: Access denied"
	if got := s.trace(t, route.Mail{To: "ann@box.test", Client: "203.0.113.9"}).Reply; got != want {
		t.Errorf("the reply is %q, want %q", got, want)
	}
}
