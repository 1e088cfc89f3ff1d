package lint

// This file checks the values that say where and how smtp(8) connects.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/route"
	"postraft/proxy/postcmd"
)

// The words of smtp_tls_policy_maps in postconf(5).
var (
	tlsLevels     = strings.Fields("none may encrypt dane dane-only fingerprint verify secure")
	tlsAttributes = strings.Fields(`match protocols ciphers exclude tafile servername connection_reuse enable_rpk policy_type policy_domain
		policy_string policy_ttl policy_failure mx_host_pattern`)
)

// hasTLSAttribute reports whether a version of Postfix knows one of tlsAttributes. The version is empty if it is not known.
func hasTLSAttribute(version, name string) bool {
	switch {
	case version == "":
		return true
	case name == "enable_rpk":
		return postcmd.AtLeast(version, 3, 9)
	case strings.HasPrefix(name, "policy_") || name == "mx_host_pattern":
		return postcmd.AtLeast(version, 3, 10)
	default:
		return true
	}
}

// checkNextHop checks the next hop that an entry gives to the daemon smtp(8) or lmtp(8).
func (c *Checker) checkNextHop(e model.Entry, daemon, nexthop string) {
	if nexthop == "" || e.DependsOnKey(nexthop) {
		return
	}
	if err := route.CheckNextHop(daemon, nexthop); err != nil {
		problem := api.Problem{
			Kind: api.InvalidNextHop,
			Message: fmt.Sprintf("the next hop %q for %s stops %s(8), which delays other mail too, because %v",
				findings.Shorten(nexthop), findings.Shorten(e.Key), daemon, err),
			Hint: "write host, [host] or [host]:port",
		}
		c.ReportCaused(e, problem, nexthop)
		return
	}
	if daemon != "smtp" {
		return
	}

	// A table that relays share can name one of them, and is wrong only there.
	var looping []string
	for _, relay := range c.Relays {
		if relay.Config.LoopsBack(nexthop) {
			looping = append(looping, relay.Name)
		}
	}
	if len(looping) == 0 && (len(c.Relays) > 0 || !c.Config.LoopsBack(nexthop)) {
		return
	}
	problem := api.Problem{
		Kind:    api.InvalidNextHop,
		Message: fmt.Sprintf("the next hop %s for %s is the relay itself, so mail bounces", findings.Shorten(nexthop), findings.Shorten(e.Key)),
		Hint:    "name the server that is to get the mail",
	}
	c.ReportOn(looping, e, problem, nexthop)
}

// checkTLSPolicy checks a value of smtp_tls_policy_maps, as tls_policy_lookup_one in smtp_tls_policy.c reads it.
func (c *Checker) checkTLSPolicy(e model.Entry) {
	words := dict.Words(e.Value)
	if len(words) == 0 || e.DependsOnKey(e.Value) {
		return
	}
	fail := func(what, hint string) {
		message := fmt.Sprintf("the TLS policy for %s has %s, so Postfix defers its mail", findings.Shorten(e.Key), what)
		c.Report(e, api.InvalidValue, message, hint)
	}
	const manual = "smtp_tls_policy_maps in postconf(5)"
	level := strings.ToLower(words[0])
	if !slices.Contains(tlsLevels, level) {
		fail(fmt.Sprintf("the unknown level %q", findings.Shorten(words[0])), hintForKeyword(level, tlsLevels, manual))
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
			fail(fmt.Sprintf("%q instead of name=value", findings.Shorten(word)), "see "+manual)
		case !slices.Contains(tlsAttributes, name):
			fail(fmt.Sprintf("the unknown attribute %q", findings.Shorten(name)), hintForKeyword(name, tlsAttributes, manual))
		case !hasTLSAttribute(c.Config.Value("mail_version"), name):
			fail(fmt.Sprintf("the attribute %q, which this version of Postfix does not know", name), "remove it, or upgrade Postfix")
		case name == "match" && (level == "may" || level == "encrypt"):
			fail("match= at the level "+level, "use the level verify or secure, or remove match=")
		}
	}
}
