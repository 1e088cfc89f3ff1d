package check

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/route"
)

// This file checks the values that say where and how smtp(8) connects.

// The words of smtp_tls_policy_maps in postconf(5).
var (
	tlsLevels     = strings.Fields("none may encrypt dane dane-only fingerprint verify secure")
	tlsAttributes = strings.Fields(`match protocols ciphers exclude tafile servername connection_reuse enable_rpk policy_type policy_domain
		policy_string policy_ttl policy_failure mx_host_pattern`)
)

// checkNextHop checks the next hop that an entry gives to the daemon smtp(8) or lmtp(8).
func (c *checker) checkNextHop(e entry, daemon, nexthop string) {
	if nexthop == "" || dependsOnKey(e, nexthop) {
		return
	}
	if err := route.CheckNextHop(daemon, nexthop); err != nil {
		problem := api.Problem{
			Kind: api.InvalidNextHop,
			Message: fmt.Sprintf("the next hop %q for %s stops %s(8), which delays other mail too, because %v",
				shorten(nexthop), shorten(e.key), daemon, err),
			Hint: "write host, [host] or [host]:port",
		}
		c.reportCaused(e, problem, nexthop)
		return
	}
	if daemon != "smtp" {
		return
	}

	// A table that relays share can name one of them, and is wrong only there.
	looping := *c.instance
	looping.Relays = slices.DeleteFunc(slices.Clone(c.Relays), func(relay Relay) bool { return !relay.Config.LoopsBack(nexthop) })
	if len(looping.Relays) == 0 && (len(c.Relays) > 0 || !c.config.LoopsBack(nexthop)) {
		return
	}
	onThose := *c
	onThose.instance = &looping
	onThose.reportCaused(e, api.Problem{
		Kind:    api.InvalidNextHop,
		Message: fmt.Sprintf("the next hop %s for %s is the relay itself, so mail bounces", shorten(nexthop), shorten(e.key)),
		Hint:    "name the server that is to get the mail",
	}, nexthop)
}

// checkTLSPolicy checks a value of smtp_tls_policy_maps, as tls_policy_lookup_one in smtp_tls_policy.c reads it.
func (c *checker) checkTLSPolicy(e entry) {
	words := dict.Words(e.value)
	if len(words) == 0 || dependsOnKey(e, e.value) {
		return
	}
	fail := func(what, hint string) {
		c.report(e, api.InvalidValue, fmt.Sprintf("the TLS policy for %s has %s, so Postfix defers its mail", shorten(e.key), what), hint)
	}
	const manual = "smtp_tls_policy_maps in postconf(5)"
	level := strings.ToLower(words[0])
	if !slices.Contains(tlsLevels, level) {
		fail(fmt.Sprintf("the unknown level %q", shorten(words[0])), hintForKeyword(level, tlsLevels, manual))
		return
	}
	if level == "none" {
		return // Postfix ignores the attributes.
	}
	for _, word := range words[1:] {
		name, value, hasValue := strings.Cut(dict.Unbrace(word), "=")
		name = strings.ToLower(strings.TrimSpace(name))
		switch {
		case !hasValue || value == "" && name != "exclude" && name != "protocols":
			fail(fmt.Sprintf("%q instead of name=value", shorten(word)), "see "+manual)
		case !slices.Contains(tlsAttributes, name):
			fail(fmt.Sprintf("the unknown attribute %q", shorten(name)), hintForKeyword(name, tlsAttributes, manual))
		case name == "match" && (level == "may" || level == "encrypt"):
			fail("match= at the level "+level, "use the level verify or secure, or remove match=")
		}
	}
}
