package cachebuffer

// This file decides which values the relays share. verify(8) checks an address by sending a probe message, and caches
// "status:probed:updated:text" under that address. The field "probed" is 0 unless a probe is under way.
//
//	0:0:1798761600:250 ok                      the address is valid                     shared
//	2:0:1798761600:550 no such mailbox         a rejection                              local, until it is evicted
//	1:0:1798761600:connection refused          the probe has failed temporarily         local, for probeLifetime
//	3:1798761600:0:verification in progress    the first probe is under way             local, for probeLifetime
//	0:1799366400:1798761600:250 ok             a probe is under way to refresh "valid"  local, for probeLifetime
//
// Sharing "valid" saves probes, and refuses no mail. Any other value may be the fault of one relay, which lacks a new alias or is blocked
// by the mailbox server. If that value were shared, all relays would refuse the address without a probe of their own.
//
// A rejection has no lifetime here, because verify(8) checks its age. If it expired before the sender retries, and a probe took longer
// than smtpd(8) waits, the sender would always get "in progress" and never the rejection.

import (
	"strings"
	"time"
)

// probeLifetime is how long the state of a probe is kept. After that time, verify(8) itself considers a probe lost.
const probeLifetime = 1000 * time.Second

// These statuses are DEL_RCPT_STAT_OK and DEL_RCPT_STAT_BOUNCE in Postfix.
const (
	statusValid   = "0"
	statusInvalid = "2"
)

// A verification is a parsed value of verify(8). The zero value stands for any other value, such as one of postscreen(8).
type verification struct {
	status    string
	isProbing bool
}

func parseVerification(value string) verification {
	status, rest, _ := strings.Cut(value, ":")
	probed, rest, _ := strings.Cut(rest, ":")
	updated, _, hasText := strings.Cut(rest, ":")
	if !hasText || !isNumber(status) || !isNumber(probed) || !isNumber(updated) {
		return verification{}
	}
	return verification{status: status, isProbing: probed != "0"}
}

// refusesMail reports whether the value makes smtpd(8) defer or reject its address.
func (v verification) refusesMail() bool {
	return v.status != "" && v.status != statusValid
}

// isLocal reports whether the value must stay on the relay that has written it.
func (v verification) isLocal() bool {
	return v.refusesMail() || v.isProbing
}

func (v verification) isRejection() bool {
	return v.status == statusInvalid
}

func isNumber(text string) bool {
	return text != "" && strings.Trim(text, "0123456789") == ""
}
