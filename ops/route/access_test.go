package route_test

import (
	"strings"
	"testing"

	"postraft/ops/route"
)

// TestTrace_AccessActions ensures that each action of access(5) has its documented effect.
func TestTrace_AccessActions(t *testing.T) {
	const prefix = "<ann@box.test>: Recipient address rejected: "
	wantByAction := map[string]want{
		"OK":                        accepted(annsMailbox),
		"1700000000":                accepted(annsMailbox),
		"DUNNO":                     accepted(annsMailbox),
		"REJECT":                    rejected("554 5.7.1 " + prefix + "Access denied"),
		"reject\t5.1.8 no\tway":     rejected("554 5.1.2 " + prefix + "no way"),
		"DEFER":                     deferred("450 4.7.1 " + prefix + "Access denied"),
		"452 5.2.2 full":            deferred("452 4.2.2 " + prefix + "full"),
		"DEFER_IF_PERMIT":           deferred("450 4.7.1 " + prefix + "Service unavailable"),
		"DEFER_IF_REJECT":           accepted(annsMailbox),
		"permit_mynetworks, reject": rejected("554 5.7.1 " + prefix + "Access denied"),
		"REJCT":                     deferred("451 4.3.5 Server configuration error"),
		"hash:other":                deferred("451 4.3.5 Server configuration error"),
		"DISCARD":                   accepted().mentioning("discards it"),
		"HOLD":                      accepted(annsMailbox).mentioning("hold queue"),
		"FILTER scan:":              accepted("ann@box.test scan:box.test"),
		"FILTER scan":               accepted(annsMailbox).mentioning("ignores FILTER"),
		"REDIRECT x@far.test":       accepted("x@far.test smtp:far.test"),
		"BCC x@far.test":            accepted(annsMailbox, "x@far.test smtp:far.test"),
		"HANGUP":                    deferred("").mentioning("gets no reply"),
	}

	var cases []traceCase
	for action, want := range wantByAction {
		cases = append(cases, traceCase{
			name:   action,
			params: params{"smtpd_recipient_restrictions": "check_recipient_access hash:access"},
			tables: tables{"hash:access": {"box.test": action}},
			to:     "ann@box.test",
			want:   want,
		})
	}
	runCases(t, cases)
}

// TestTrace_LongReply ensures that a reply is truncated to the length that SMTP allows.
func TestTrace_LongReply(t *testing.T) {
	s := site{
		params: params{"smtpd_recipient_restrictions": "hash:access"},
		tables: tables{"hash:access": {"box.test": "REJECT " + strings.Repeat("x", 600)}},
	}
	got := s.trace(t, route.Mail{To: "ann@box.test"})
	if len(got.Reply) != 510 {
		t.Errorf("the reply has %d bytes, want 510", len(got.Reply))
	}
}
