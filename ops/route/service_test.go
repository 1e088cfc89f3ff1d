package route_test

import (
	"reflect"
	"sync"
	"testing"

	"postraft/ops/route"
)

const (
	postscreenServices = "smtp inet n - n - 1 postscreen\nsmtpd pass - - n - - smtpd\n"

	submissionService = `submission inet n - n - - smtpd
  -o smtpd_sasl_auth_enable=yes
  -o { smtpd_relay_restrictions = permit_sasl_authenticated, reject }
  -o smtpd_sender_restrictions=reject_sender_login_mismatch
  -o smtpd_sender_login_maps=hash:logins
`
)

// TestTrace_Login ensures that a trace tells why a user can or cannot send.
func TestTrace_Login(t *testing.T) {
	cases := []traceCase{
		{
			name:  "owner of the sender",
			from:  "ann@box.test",
			login: "ANN",
			want:  accepted("x@far.test smtp:far.test").mentioning("submission/inet"),
		},
		{
			name:    "another user",
			from:    "ann@box.test",
			login:   "bob",
			service: "587",
			want: rejected("553 5.7.1 <ann@box.test>: Sender address rejected: not owned by user bob").
				saying("Rejected: smtpd_sender_login_maps does not allow the login bob to send as ann@box.test."),
		},
		{
			name:    "no login",
			from:    "x@far.test",
			service: "submission",
			want: rejected("554 5.7.1 <x@far.test>: Recipient address rejected: Access denied").
				saying("Rejected: the client has not logged in, so it reaches reject in smtpd_relay_restrictions."),
		},
		{
			name:    "service without SASL",
			login:   "ann",
			service: "smtp",
			want:    rejected("554 5.7.1 <x@far.test>: Relay access denied").mentioning("lets no client log in"),
		},
	}
	for i := range cases {
		cases[i].to = "x@far.test"
		cases[i].master = submissionService
		cases[i].tables = tables{"hash:logins": {"ann@box.test": "admin, ann"}}
	}
	runCases(t, cases)
}

// TestTrace_Session ensures that the checks that need only local data are evaluated.
func TestTrace_Session(t *testing.T) {
	screen := params{"postscreen_access_list": "hash:screen", "postscreen_denylist_action": "enforce"}
	screenTable := tables{"hash:screen": {"203.0.113.66": "reject", "203.0.113.5": "permit"}}
	runCases(t, []traceCase{
		{
			name:   "HELO name in a table",
			params: params{"smtpd_helo_restrictions": "hash:access"},
			tables: tables{"hash:access": {"far.test": "REJECT"}},
			to:     "ann@box.test",
			helo:   "mx.far.test",
			want:   rejected("554 5.7.1 <mx.far.test>: Helo command rejected: Access denied"),
		},
		{
			name:   "HELO name without a domain",
			params: params{"smtpd_helo_restrictions": "reject_invalid_helo_hostname reject_non_fqdn_helo_hostname"},
			to:     "ann@box.test",
			helo:   "laptop",
			want:   rejected("504 5.5.2 <laptop>: Helo command rejected: need fully-qualified hostname"),
		},
		{
			name:   "client without a name",
			params: params{"smtpd_client_restrictions": "reject_unknown_client_hostname"},
			to:     "ann@box.test",
			client: "unknown[203.0.113.5]",
			want:   deferred("450 4.7.25 Client host rejected: cannot find your hostname, [203.0.113.5]"),
		},
		{
			name:   "command filter",
			params: params{"smtpd_command_filter": "hash:commands"},
			tables: tables{"hash:commands": {"rcpt to:<prvs=1=ann@box.test>": "RCPT TO:<ann@box.test> NOTIFY=NEVER"}},
			to:     "prvs=1=ann@box.test",
			want:   accepted(annsMailbox),
		},
		{
			name:   "footer",
			params: params{"smtpd_reject_footer": `\c. Ask $server_name.`},
			to:     "x@far.test",
			want:   rejected("554 5.7.1 <x@far.test>: Relay access denied. Ask mx.local.test."),
		},
		{
			name: "another host in the local part",
			to:   "x%far.test@local.test",
			want: rejected("554 5.7.1 <x%far.test@local.test>: Relay access denied"),
		},
		{
			name: "class with a name like a restriction",
			params: params{
				"smtpd_restriction_classes":    "check_vip_access",
				"check_vip_access":             "permit_mynetworks",
				"smtpd_recipient_restrictions": "check_vip_access, reject",
			},
			to:   "ann@box.test",
			want: rejected("554 5.7.1 <ann@box.test>: Recipient address rejected: Access denied"),
		},
		{
			name:   "postscreen's denylist",
			params: screen,
			tables: screenTable,
			master: postscreenServices,
			to:     "ann@box.test",
			client: "203.0.113.66",
			want:   rejected("550 5.3.2 Service currently unavailable"),
		},
		{
			name:   "postscreen's allowlist",
			params: screen,
			tables: screenTable,
			master: "smtp inet n - n - 1 postscreen -o postscreen_pipelining_enable=yes\nsmtpd pass - - n - - smtpd",
			to:     "ann@box.test",
			client: "203.0.113.5",
			want:   accepted(annsMailbox),
		},
		{
			name:   "postscreen's deep test",
			master: "smtp inet n - n - 1 postscreen -o postscreen_pipelining_enable=yes\nsmtpd pass - - n - - smtpd",
			to:     "ann@box.test",
			client: "203.0.113.5",
			want:   accepted(annsMailbox).dependingOn("postscreen").onCondition("postscreen_pipelining_enable postscreen"),
		},
		{
			name:   "milter before a rejection",
			params: params{"smtpd_milters": "unix:rspamd"},
			to:     "x@far.test",
			want:   rejected("554 5.7.1 <x@far.test>: Relay access denied").skipping("smtpd_milters"),
		},
		{
			name:   "unreadable access table",
			params: params{"smtpd_recipient_restrictions": unreadableTable},
			to:     "ann@box.test",
			want:   accepted(annsMailbox).dependingOn("check_recipient_access").ending(annDelivered),
		},
	})
}

// TestTrace_BrokenConfiguration ensures that a fault stops a message exactly where it would in Postfix.
func TestTrace_BrokenConfiguration(t *testing.T) {
	cleanupDown := params{"canonical_classes": "envelope"}
	runCases(t, []traceCase{
		{
			name:   "SMTP server",
			params: params{"smtpd_helo_required": "true"},
			to:     "ann@box.test",
			want:   deferred("").saying(`Deferred: smtpd(8) cannot start, because "true" is not a valid value of smtpd_helo_required.`),
		},
		{
			name:   "cleanup, for a valid recipient",
			params: cleanupDown,
			to:     "ann@box.test",
			want:   deferred("").because(route.CauseInvalidConfig),
		},
		{
			name:   "cleanup, for a recipient that never gets there",
			params: cleanupDown,
			to:     "x@far.test",
			want:   rejected("554 5.7.1 <x@far.test>: Relay access denied"),
		},
		{
			name:   "queue manager",
			params: params{"queue_run_delay": "5 min"},
			to:     "ann@box.test",
			want:   accepted(annsMailbox).ending(annsMailbox + " deferred invalid-config"),
		},
		{
			name: "unapproved table that the message does not reach",
			params: params{
				"smtpd_etrn_restrictions": "proxy:raft:etrn",
				"proxy_read_maps":         "proxy:raft:other",
			},
			to:   "ann@box.test",
			want: deferred("").because(route.CauseUnapprovedTable),
		},
		{
			name:   "missing table that the message does not reach",
			params: params{"relay_recipient_maps": missingTable},
			to:     "ann@box.test",
			want:   accepted(annsMailbox).ending(annDelivered),
		},
		{
			name:   "missing table for a HELO name that was not given",
			params: params{"smtpd_helo_restrictions": missingTable},
			to:     "ann@box.test",
			want:   deferred("451 4.3.5 <HELO>: Helo command rejected: Server configuration error").because(route.CauseMissingTable),
		},
		{
			name:   "missing table for the content",
			params: params{"header_checks": missingTable},
			to:     "ann@box.test",
			want:   deferred("451 4.3.0 Error: queue file write error").skipping("header_checks"),
		},
		{
			name:   "network with host bits",
			params: params{"mynetworks": "192.0.2.1/24"},
			to:     "ann@box.test",
			client: "192.0.2.1",
			want:   deferred("451 4.3.0 <ann@box.test>: Temporary lookup failure").because(route.CauseInvalidConfig),
		},
		{
			name:   "loopback only",
			params: params{"inet_interfaces": "loopback-only"},
			to:     "ann@box.test",
			want:   deferred("").mentioning("listens only on inet_interfaces = loopback-only"),
		},
	})
}

// filteredSite has a content filter, restrictions and nested aliases, like an ordinary relay.
var filteredSite = site{
	params: params{
		"content_filter":               amavis,
		"mynetworks":                   "127.0.0.0/8",
		"transport_maps":               "hash:transport",
		"smtpd_recipient_restrictions": "check_sender_access hash:access, check_client_access hash:access, check_policy_service unix:p",
	},
	master: reinjectionService,
}

// TestTracer_Concurrent ensures that one Tracer gives the same answer to many goroutines, with Trace and with TraceTables.
func TestTracer_Concurrent(t *testing.T) {
	mail := route.Mail{To: "team@alias.test", From: "x@far.test", Client: "mx.far.test[203.0.113.5]"}
	tracer := filteredSite.tracer(t)
	want := filteredSite.trace(t, mail)
	want.Steps = []route.Step{}

	var traces sync.WaitGroup
	for range 8 {
		traces.Go(func() {
			got, err := tracer.TraceTables(mail)
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("result is %+v, %v; want %+v", got, err, want)
			}
		})
	}
	traces.Wait()
}
