package settings

// A next hop is the host to which smtp(8) connects, as a route spells it: with "relayhost = [smtp.example.com]:587", it is
// "[smtp.example.com]:587". smtp(8) looks up its password and its TLS policy by exactly that text. The keys "[smtp.example.com]" and
// "smtp.example.com:587" are never found, and mail is sent without the login or the policy. Only for a password, smtp(8) also tries the
// bare name of the host. This file reports such keys.
//
// Many sites list several spellings, to be safe. So a key is reported only if the next hop with its host has no entry at all.

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
)

// The parameters whose keys are next hops.
const (
	passwordMaps  = "smtp_sasl_password_maps"
	tlsPolicyMaps = "smtp_tls_policy_maps"
)

// portForm matches the end of a next hop, such as ":587" or ":submission". It accepts no other names, because a key that matches is
// printed, and must not be a misplaced "user:password".
const portForm = `:(?:\d{1,5}|smtps?|ssmtp|submissions?)`

// nextHopForm matches "[host]" or "host", with an optional port. It captures the host, in the first group or else in the second.
var nextHopForm = regexp.MustCompile(`^(?:\[([^\]\s]+)\]|([^\[\]:@\s]+))(?:` + portForm + `)?$`)

// enclosedPortForm matches the mistake [smtp.example.com:587], and captures its host. An IPv6 address has more than one colon.
var enclosedPortForm = regexp.MustCompile(`^\[([^\]:\s]+)` + portForm + `\]$`)

// intendedHostOf is like hostOf for a key, whose port may be inside the brackets.
func intendedHostOf(key string) string {
	if parts := enclosedPortForm.FindStringSubmatch(key); parts != nil {
		return parts[1]
	}
	return hostOf(key)
}

// hostOf returns the host of a next hop, such as "a.example" for "[a.example]:587". It returns "" for any other text.
func hostOf(nextHop string) string {
	parts := nextHopForm.FindStringSubmatch(nextHop)
	if parts == nil {
		return ""
	}
	return cmp.Or(parts[1], parts[2])
}

// AuditNextHops reports the passwords, TLS policies and settings that do not fit the hosts to which mail is sent.
func (c *Checker) AuditNextHops() {
	if c.Site.IsRestricted() {
		return
	}
	routes := mta.FindRoutes(c.Config, c.listTable)
	passwords := c.readParameter(passwordMaps)
	c.auditKeys(passwords, routes)
	c.auditKeys(c.readParameter(tlsPolicyMaps), routes)
	c.auditLogins(passwords)
	c.auditClientSettings(routes)
}

// auditKeys reports the keys that miss a next hop because of their brackets or their port.
func (c *Checker) auditKeys(list parameterTables, routes mta.Routes) {
	hops := routes.NextHops()
	for _, table := range list.tables {
		for _, miss := range findMissedHops(table, list, hops) {
			problem := miss.problem(list.parameter)
			// Without a relay host, a bare name is also the next hop of the mail for the domain of that name.
			mayBeDomain := miss.key == hostOf(miss.key) && c.Config.Value("relayhost") == ""
			isCertain := routes.IsComplete && list.isComplete && !mayBeDomain
			if isCertain {
				c.report(table, miss.key, problem, c.AddProblem)
			} else {
				c.report(table, miss.key, problem, c.AddRemark)
			}
		}
	}
}

// A missedHop is a key, such as "[smtp.example.com]", with the next hop that it was meant for, such as "[smtp.example.com]:587".
type missedHop struct {
	key string
	hop string
}

func (m missedHop) problem(parameter string) api.Problem {
	const format = "the key %s in %s does not match the next hop %s, because the brackets and the port must be the same"
	return api.Problem{
		Kind:    api.IneffectiveKey,
		Key:     m.key,
		Message: fmt.Sprintf(format, m.key, parameter, m.hop),
		Hint:    "write " + m.hop,
	}
}

// findMissedHops returns the keys of a table that name the host of a next hop for which no table in list has an entry. hops has all next
// hops, and is sorted.
func findMissedHops(table tableContent, list parameterTables, hops []string) []missedHop {
	withoutEntry := map[string]string{} // the next hops, by their hosts
	for _, hop := range hops {
		if host := hostOf(hop); host != "" && !hasEntryFor(list, hop) {
			withoutEntry[host] = hop
		}
	}

	var missed []missedHop
	for e := range model.EntriesOf(table.name, table.entries) {
		hop, isMissed := withoutEntry[intendedHostOf(e.Key)]
		_, servesAnotherHop := slices.BinarySearch(hops, e.Key)
		if isMissed && !servesAnotherHop && !e.IsRule() {
			missed = append(missed, missedHop{key: e.Key, hop: hop})
		}
	}
	return missed
}

// hasEntryFor reports whether smtp(8) finds an entry for a next hop in some tables. It returns true if a lookup fails, to avoid a false
// alarm.
func hasEntryFor(list parameterTables, hop string) bool {
	keys := []string{hop}
	if list.parameter == passwordMaps {
		keys = append(keys, hostOf(hop))
	}
	for _, table := range list.tables {
		for _, key := range keys {
			answer, err := model.LookupRaft(table.entries, route.Query{Key: key})
			if err != nil || answer.Found {
				return true
			}
		}
	}
	return false
}
