// Package cost estimates whether Postfix is faster with a table behind proxymap or in a local file.
//
// A lookup through proxymap costs a round trip, however large the table is. In a local pattern table, Postfix tries the
// rules one by one. So the choice matters only for the tables that are looked up for each line of a message.
//
// The figures are constants instead of measurements, so that all relays of a site come to the same conclusion.
package cost

import (
	"fmt"
	"time"
)

const (
	roundTrip = 45 * time.Microsecond

	// The typical message has 30 headers and a body of 20 kB.
	headerLines = 30
	bodyLines   = 270

	// worthMirror is the time per message that a mirror must save, because its changes take effect later.
	worthMirror = 300 * time.Microsecond

	// worthAdvice is the time per message that justifies telling an operator to change a working site.
	worthAdvice = 500 * time.Microsecond
)

// A ruleCost is the time that Postfix needs to try one rule on one line.
type ruleCost struct {
	least time.Duration // for a pattern that is anchored at the start
	most  time.Duration // for one that can match anywhere
}

func ruleCostOf(tableType string) ruleCost {
	switch tableType {
	case "pcre":
		return ruleCost{least: 40 * time.Nanosecond, most: 250 * time.Nanosecond}
	case "regexp":
		return ruleCost{least: 100 * time.Nanosecond, most: 500 * time.Nanosecond}
	default:
		return ruleCost{}
	}
}

// Lookups returns how often Postfix looks up the tables of a parameter for one message, or 0 if it does so only a few times.
func Lookups(parameter string) int {
	switch parameter {
	case "header_checks", "smtp_header_checks", "lmtp_header_checks":
		return headerLines
	case "body_checks", "smtp_body_checks", "lmtp_body_checks":
		return bodyLines
	default:
		return 0
	}
}

// An Estimate is the time that one table adds to a message.
type Estimate struct {
	Lookups int // see the function Lookups
	Type    string
	Rules   int
}

func (e Estimate) proxied() time.Duration {
	return time.Duration(e.Lookups) * roundTrip
}

func (e Estimate) local() (least, most time.Duration) {
	tries := time.Duration(e.Lookups * e.Rules)
	rule := ruleCostOf(e.Type)
	return tries * rule.least, tries * rule.most
}

// PrefersMirror reports whether a local table should become a mirror. In doubt it should, because a mirror is never slower
// than the file that it replaces.
func (e Estimate) PrefersMirror() bool {
	least, _ := e.local()
	return e.proxied()-least > worthMirror
}

// MirrorIsMuchFaster reports whether a mirror certainly saves much time, whatever the rules are.
func (e Estimate) MirrorIsMuchFaster() bool {
	_, most := e.local()
	return e.proxied()-most > worthAdvice
}

// ProxyIsMuchFaster reports whether proxymap certainly saves much time, whatever the rules are.
func (e Estimate) ProxyIsMuchFaster() bool {
	least, _ := e.local()
	return least-e.proxied() > worthAdvice
}

// String describes the estimate in a clause.
func (e Estimate) String() string {
	local := "almost nothing in a local file"
	if least, most := e.local(); least >= 100*time.Microsecond {
		local = fmt.Sprintf("%.1f to %.1f ms in a local file of %d rules", milliseconds(least), milliseconds(most), e.Rules)
	}
	return fmt.Sprintf("about %d lookups per message cost %.1f ms through proxymap, and %s", e.Lookups, milliseconds(e.proxied()), local)
}

func milliseconds(d time.Duration) float64 {
	return d.Seconds() * 1000
}
