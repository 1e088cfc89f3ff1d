package route_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"postraft/ops/route"
)

const (
	// amavis is a content filter, and reinjectionService is where it returns mail.
	amavis             = "scan:[127.0.0.1]:10024"
	reinjectionService = "127.0.0.1:10025 inet n - n - - smtpd -o content_filter= -o receive_override_options=\n"

	annDelivered = annsMailbox + " delivered"
	bobDelivered = "bob@box.test virtual:box.test delivered"
	rootsMailbox = "root@local.test local:local.test"
)

// TestTrace_ContentFilters ensures that a message is followed to the service to which a filter returns it, and that the
// options of that service apply.
func TestTrace_ContentFilters(t *testing.T) {
	unmapped := params{"content_filter": amavis, "receive_override_options": "no_address_mappings"}
	runCases(t, []traceCase{
		{
			name:   "aliases after the filter",
			params: unmapped,
			master: reinjectionService,
			to:     "team@alias.test",
			want: accepted("team@alias.test "+amavis).ending(annDelivered, bobDelivered).
				mentioning("passes the message on unchanged to the service 127.0.0.1:10025/inet"),
		},
		{
			name:   "alias loop after the filter",
			params: unmapped,
			master: reinjectionService,
			tables: tables{"hash:virtual": {"a@alias.test": "b@alias.test", "b@alias.test": "a@alias.test"}},
			to:     "a@alias.test",
			want:   accepted("a@alias.test " + amavis).ending("a@alias.test " + amavis + " deferred alias-loop"),
		},
		{
			name:   "re-injection refuses one recipient",
			params: params{"content_filter": amavis, "mynetworks": "127.0.0.0/8"},
			master: reinjectionService,
			tables: tables{"hash:virtual": {"a@alias.test": "ann@box.test, x@box.test"}},
			to:     "a@alias.test",
			want: accepted("ann@box.test "+amavis, "x@box.test "+amavis).
				ending("x@box.test "+amavis+" bounced unknown-recipient", annDelivered),
		},
		{
			name:   "re-injection filters again",
			params: params{"content_filter": amavis},
			master: "127.0.0.1:10025 inet n - n - - smtpd",
			to:     "ann@box.test",
			want:   accepted("ann@box.test " + amavis).ending("ann@box.test " + amavis + " bounced mail-loop"),
		},
		{
			name:   "no re-injection service",
			params: params{"content_filter": amavis},
			master: "submission inet n - n - - smtpd -o content_filter=",
			to:     "ann@box.test",
			want:   accepted("ann@box.test " + amavis).ending("ann@box.test " + amavis + " delivered"),
		},
		{
			name:   "command that runs sendmail",
			master: "smtp inet n - n - - smtpd -o content_filter=spamd\nspamd unix - n n - - pipe user=spamd argv=spamc -o x",
			to:     "ann@box.test",
			want:   accepted("ann@box.test spamd:box.test").ending(annDelivered).mentioning("pickup/unix"),
		},
		{
			name: "before-queue filter passes on a rejection",
			master: "smtp inet n - n - - smtpd -o smtpd_proxy_filter=127.0.0.1:10024\n" +
				"127.0.0.1:10025 inet n - n - - smtpd -o smtpd_recipient_restrictions=reject",
			to:   "ann@box.test",
			want: rejected("554 5.7.1 <ann@box.test>: Recipient address rejected: Access denied").skipping("smtpd_proxy_filter"),
		},
		{
			name:   "policy service after the filter leaves the outcome certain",
			params: params{"content_filter": amavis},
			master: "127.0.0.1:10025 inet n - n - - smtpd -o content_filter= -o smtpd_data_restrictions=check_policy_service,unix:p",
			to:     "ann@box.test",
			want:   accepted("ann@box.test " + amavis).onCondition("smtpd_data_restrictions check_policy_service unix:p"),
		},
	})
}

// TestTrace_Local ensures that the trace follows local(8) through aliases(5), files of recipients and its fallbacks.
func TestTrace_Local(t *testing.T) {
	cases := []struct {
		name   string
		alias  string // the value for root
		params params
		files  map[string]string
		want   []string
	}{
		{name: "itself", alias: "root", want: []string{rootsMailbox + " delivered"}},
		{name: "forwarded through virtual aliases", alias: "team@alias.test", want: []string{annDelivered, bobDelivered}},
		{name: "unknown user", alias: "gone", want: []string{"gone@local.test local:local.test bounced unknown-recipient"}},
		{name: "loop", alias: "back", want: []string{"back@local.test local:local.test bounced alias-loop"}},
		{name: "loop through a virtual alias", alias: "admin@alias.test", want: []string{rootsMailbox + " bounced alias-loop"}},
		{name: "command and file", alias: `"|log -p secret", /dev/null`, want: []string{rootsMailbox + " delivered", rootsMailbox + " delivered"}},
		{
			name:  "include",
			alias: ":include:/staff",
			files: map[string]string{"/staff": "# bob@box.test\nAnn <ann@box.test>\n|cat\n"},
			want:  []string{rootsMailbox + " bounced", annDelivered},
		},
		{name: "missing include", alias: ":include:/staff", want: []string{rootsMailbox + " bounced"}},
		{name: "unreadable include", alias: ":include:/private/staff", want: []string{rootsMailbox + " unknown"}},
		{
			name:   "forward file",
			alias:  "root",
			params: params{"forward_path": "$home/.forward$recipient_delimiter$extension, $home/.forward"},
			files:  map[string]string{"/home/root/.forward": `\root, bob@box.test`},
			want:   []string{rootsMailbox + " delivered", bobDelivered},
		},
		{
			name:   "luser_relay",
			alias:  "ann+x",
			params: params{"luser_relay": "$user${extension?+old-$extension}@box.test"},
			want:   []string{"ann+old-x@box.test virtual:box.test delivered"},
		},
		{
			name:   "fallback_transport",
			alias:  "gone",
			params: params{"fallback_transport": "lmtp:store"},
			want:   []string{"gone@local.test lmtp:store delivered"},
		},
		{
			name:   "soft_bounce holds back the forwarded copies too",
			alias:  "gone, ann@box.test",
			params: params{"soft_bounce": "yes"},
			want:   []string{"gone@local.test local:local.test deferred unknown-recipient"},
		},
		{
			name:   "raft table",
			params: params{"alias_maps": "proxy:raft:aliases"},
			want:   []string{rootsMailbox + " deferred unusable-table"},
		},
		{
			name:   "size limits",
			params: params{"message_size_limit": "2000", "mailbox_size_limit": "1000"},
			want:   []string{rootsMailbox + " deferred invalid-config"},
		},
	}

	var traceCases []traceCase
	for _, tc := range cases {
		all := params{"alias_maps": "hash:aliases"}
		maps.Copy(all, tc.params)
		virtual := baseTables()["hash:virtual"]
		virtual["admin@alias.test"] = "root@local.test"
		traceCases = append(traceCases, traceCase{
			name:   tc.name,
			params: all,
			tables: tables{"hash:aliases": {"root": tc.alias, "back": "root"}, "hash:virtual": virtual},
			files:  tc.files,
			to:     "root@local.test",
			want:   accepted(rootsMailbox).ending(tc.want...),
		})
	}
	runCases(t, traceCases)
}

// TestTrace_Destinations ensures that each copy gets the status that its delivery agent would log.
func TestTrace_Destinations(t *testing.T) {
	runCases(t, []traceCase{
		{
			name:   "unknown local user",
			tables: tables{"hash:virtual": {"ann@alias.test": "leaver@local.test"}},
			to:     "ann@alias.test",
			want: accepted("leaver@local.test local:local.test").
				saying("Accepted, then bounces: leaver@local.test is not a local user."),
		},
		{
			name:   "unknown virtual mailbox",
			tables: tables{"hash:virtual": {"ann@alias.test": "ann@box.test, x@box.test"}},
			to:     "ann@alias.test",
			want: accepted(annsMailbox, "x@box.test virtual:box.test").
				ending(annDelivered, "x@box.test virtual:box.test bounced unknown-recipient").
				saying("Accepted, then bounces for 1 of 2 copies: x@box.test has no virtual mailbox."),
		},
		{
			name:   "virtual(8) with a raft table",
			params: params{"virtual_mailbox_maps": "proxy:raft:boxes"},
			tables: tables{"proxy:raft:boxes": {"ann@box.test": "ann/"}},
			to:     "ann@box.test",
			want:   accepted(annsMailbox).ending(annsMailbox + " deferred unusable-table"),
		},
		{
			name:   "mailbox without an owner",
			params: params{"virtual_uid_maps": ""},
			to:     "ann@box.test",
			want:   accepted(annsMailbox).ending(annsMailbox + " deferred invalid-config"),
		},
		{
			name:   "a BCC is a second copy",
			params: params{"always_bcc": "ann@box.test"},
			to:     "ann@box.test",
			want:   accepted(annsMailbox).ending(annDelivered, annDelivered),
		},
		{
			name:   "generic table of one transport",
			master: "relay unix - - n - - smtp -o smtp_generic_maps=hash:generic",
			tables: tables{"hash:generic": {"x@relay.test": "y@far.test"}},
			to:     "x@relay.test",
			want:   accepted("x@relay.test relay:relay.test").ending("y@far.test relay:relay.test delivered"),
		},
		{
			name:   "next hop is this host",
			params: params{"relayhost": "[127.0.0.1]"},
			to:     "x@relay.test",
			want:   accepted("x@relay.test relay:[127.0.0.1]").ending("x@relay.test relay:[127.0.0.1] bounced mail-loop"),
		},
		{
			name:   "comments, semicolons and an address literal",
			tables: tables{"hash:virtual": {"ann@alias.test": "ann@box.test (Ann); x@[10.0.0.5]"}},
			to:     "ann@alias.test",
			want:   accepted(annsMailbox, "x@[10.0.0.5] smtp:[10.0.0.5]"),
		},
		{
			name: "null sender in a canonical table",
			params: params{
				"sender_canonical_maps":           "hash:canonical",
				"sender_dependent_relayhost_maps": "hash:hosts",
			},
			tables: tables{"hash:canonical": {`""`: "noreply@box.test"}, "hash:hosts": {"noreply@box.test": "[own]"}},
			to:     "x@relay.test",
			from:   "<>",
			want:   accepted("x@relay.test relay:[own]"),
		},
		{
			name:    "sendmail",
			to:      "x@box.test",
			service: "pickup",
			want:    accepted("x@box.test virtual:box.test").ending("x@box.test virtual:box.test bounced unknown-recipient"),
		},
	})
}

// TestTrace_LargeAlias ensures that the verdict and the main steps stay short, and still name a member that bounces.
func TestTrace_LargeAlias(t *testing.T) {
	var members []string
	for i := range 500 {
		members = append(members, fmt.Sprintf("m%d@far%d.test", i, i))
	}
	members[400] = "gone@alias.test"
	s := site{tables: tables{"hash:virtual": {"all@alias.test": strings.Join(members, ", ")}}}
	got := s.trace(t, route.Mail{To: "all@alias.test"})

	const verdict = "Accepted, then bounces for 1 of 500 copies: gone@alias.test is not a known alias."
	if got.Verdict != verdict || got.FailuresFirst()[0].Address != members[400] {
		t.Errorf("verdict is %q, first destination %+v", got.Verdict, got.FailuresFirst()[0])
	}
	var text strings.Builder
	for _, step := range got.Steps {
		if !step.Detail {
			text.WriteString(step.Why + "\n")
		}
	}
	if text.Len() > 1000 || !strings.Contains(text.String(), members[400]) {
		t.Errorf("the main steps are:\n%s", text.String())
	}
}
