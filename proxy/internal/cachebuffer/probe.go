package cachebuffer

// verify(8) checks an address by sending a probe message, and caches "status:probed:updated:text" under that address:
//
//	0:0:1798761600:250 ok                      a result: the address is valid
//	2:0:1798761600:550 no such mailbox         a result: the address is invalid
//	1:0:1798761600:connection refused          the probe has failed temporarily
//	3:1798761600:0:verification in progress    the first probe is under way
//	0:1799366400:1798761600:250 ok             a probe is under way to refresh a result
//
// Only a result is a fact about the address. If the other values were shared, one relay that cannot reach the mailbox server would make
// all relays defer the address, without a probe of their own.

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

// isProbeState reports whether a value has the form that verify(8) writes, but is no result.
func isProbeState(value string) bool {
	fields := strings.SplitN(value, ":", 4)
	if len(fields) < 4 {
		return false
	}
	status, probed, updated := fields[0], fields[1], fields[2]
	if !isNumber(status) || !isNumber(probed) || !isNumber(updated) {
		return false
	}
	isResult := (status == statusValid || status == statusInvalid) && probed == "0"
	return !isResult
}

func isNumber(text string) bool {
	return text != "" && strings.Trim(text, "0123456789") == ""
}
