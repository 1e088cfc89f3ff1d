package route_test

import (
	"maps"
	"testing"

	"postraft/ops/route"
)

// The versions of Postfix on both sides of a change.
const (
	postfix38  = "3.8.6"
	postfix39  = "3.9.0"
	postfix310 = "3.10.5"
	postfix311 = "3.11.0"
)

const (
	configError   = "451 4.3.5 Server configuration error"
	accessFailure = "451 4.3.5 <ann@box.test>: Recipient address rejected: Server configuration error"
	lookupFailure = "451 4.3.0 <ann@box.test>: Temporary lookup failure"
)

// TestTrace_RemovedRestrictions ensures that the restrictions that Postfix 3.9 has removed defer the mail that reaches them.
func TestTrace_RemovedRestrictions(t *testing.T) {
	runCases(t, []traceCase{
		{
			name:   "before the removal",
			params: params{"mail_version": postfix38, "smtpd_relay_restrictions": "check_relay_domains"},
			to:     "ann@box.test",
			want:   accepted(annsMailbox),
		},
		{
			name:   "in main.cf",
			params: params{"mail_version": postfix39, "smtpd_relay_restrictions": "check_relay_domains"},
			to:     "ann@box.test",
			want:   deferred(configError).because(route.CauseInvalidConfig).mentioning("removed in Postfix 3.9"),
		},
		{
			name:   "in a table",
			params: params{"mail_version": postfix39, "smtpd_recipient_restrictions": "hash:access"},
			tables: tables{"hash:access": {"ann@box.test": "permit_naked_ip_address"}},
			to:     "ann@box.test",
			want:   deferred(configError).because(route.CauseInvalidAction),
		},
		{
			name:   "after warn_if_reject",
			params: params{"mail_version": postfix39, "smtpd_client_restrictions": "warn_if_reject reject_maps_rbl"},
			to:     "ann@box.test",
			want:   deferred(configError),
		},
		{
			name:   "not reached",
			params: params{"mail_version": postfix39, "smtpd_recipient_restrictions": "permit_auth_destination reject_maps_rbl"},
			to:     "ann@box.test",
			want:   accepted(annsMailbox),
		},
		{
			name: "before there is a recipient",
			params: params{
				"mail_version":              postfix39,
				"smtpd_delay_reject":        "no",
				"smtpd_client_restrictions": "check_relay_domains",
			},
			to:   "ann@box.test",
			want: accepted(annsMailbox),
		},
	})
}

// TestTrace_DebugTables ensures that "debug:" changes no answer of Postfix 3.11.
func TestTrace_DebugTables(t *testing.T) {
	runCases(t, []traceCase{
		{
			name:   "plain table",
			params: params{"mail_version": postfix311, "virtual_alias_maps": "debug:debug:hash:virtual"},
			to:     "ann@alias.test",
			want:   accepted(annsMailbox),
		},
		{
			name:   "around and inside a composite table",
			params: params{"mail_version": postfix311, "virtual_alias_maps": "debug:unionmap:{hash:users, debug:hash:virtual}"},
			to:     "ann@alias.test",
			want:   accepted(annsMailbox),
		},
		{
			name:   "missing table",
			params: params{"mail_version": postfix311, "smtpd_recipient_restrictions": "debug:" + missingTable},
			to:     "ann@box.test",
			want:   deferred(accessFailure).because(route.CauseMissingTable),
		},
	})
}

// TestTrace_UnapprovedTable ensures that a table which the proxymap service refuses stops the daemon up to Postfix 3.10, and
// later only the mail that reaches it.
func TestTrace_UnapprovedTable(t *testing.T) {
	unapproved := func(version, restrictions string) params {
		return params{
			"mail_version":                 version,
			"proxy_read_maps":              "",
			"smtpd_recipient_restrictions": restrictions,
		}
	}
	runCases(t, []traceCase{
		{
			name:   "up to 3.10",
			params: unapproved(postfix310, "permit_auth_destination proxy:raft:access"),
			to:     "ann@box.test",
			want:   deferred("").because(route.CauseUnapprovedTable).mentioning("smtpd(8) cannot start"),
		},
		{
			name:   "not reached",
			params: unapproved(postfix311, "permit_auth_destination proxy:raft:access"),
			to:     "ann@box.test",
			want:   accepted(annsMailbox),
		},
		{
			name:   "reached",
			params: unapproved(postfix311, "proxy:raft:access"),
			to:     "ann@box.test",
			want:   deferred(accessFailure).because(route.CauseUnapprovedTable),
		},
		{
			name:   "behind debug",
			params: params{"mail_version": postfix311, "proxy_read_maps": "", "virtual_alias_maps": "debug:proxy:raft:virtual"},
			to:     "ann@box.test",
			want:   deferred(lookupFailure).because(route.CauseUnapprovedTable),
		},
	})
}

// TestTrace_RejectFilter ensures that smtpd_reject_filter_maps of Postfix 3.11 replaces a rejection, before the footer and
// soft_bounce apply.
func TestTrace_RejectFilter(t *testing.T) {
	const original = "554 5.7.1 <ann@box.test>: Recipient address rejected: Access denied"
	const key = "554 5.7.1 <ann@box.test>: recipient address rejected: access denied"
	cases := []struct {
		name        string
		replacement string
		params      params
		want        want
	}{
		{name: "permanent", replacement: "550 5.1.1 Unknown", want: rejected("550 5.1.1 Unknown")},
		{name: "temporary", replacement: "450 4.7.1 Later", want: deferred("450 4.7.1 Later")},
		{name: "without a status", replacement: "550 No", want: rejected("550 No")},
		{name: "success", replacement: "250 2.0.0 Ok", want: rejected(original)},
		{name: "status of another class", replacement: "450 5.7.1 Later", want: rejected(original)},
		{name: "only a code", replacement: "450", want: rejected(original)},
		{
			name:        "footer and soft_bounce",
			replacement: "550 No",
			params:      params{"soft_bounce": "yes", "smtpd_reject_footer": `\c, sorry`},
			want:        deferred("450 No, sorry"),
		},
		{
			name:        "before 3.11",
			replacement: "450 4.7.1 Later",
			params:      params{"mail_version": postfix310},
			want:        rejected(original),
		},
		{
			name:   "failed lookup",
			params: params{"smtpd_reject_filter_maps": failingTable},
			want:   rejected(original),
		},
		{
			name:   "unreadable table",
			params: params{"smtpd_reject_filter_maps": unreadableTable},
			want:   rejected(original).dependingOn("smtpd_reject_filter_maps"),
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			s := site{
				params: params{
					"mail_version":                 postfix311,
					"smtpd_recipient_restrictions": "reject",
					"smtpd_reject_filter_maps":     "hash:filter",
				},
				tables: tables{"hash:filter": {key: tc.replacement}},
			}
			maps.Copy(s.params, tc.params)
			tc.want.check(t, s.trace(t, route.Mail{To: "ann@box.test"}))
		})
	}
}
