package syntax

// This file has the values of smtp_tls_policy_maps. In "secure match=mx.example", a level is followed by an attribute.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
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

// checkTLSPolicy checks a value of smtp_tls_policy_maps, as tls_policy_lookup_one in smtp_tls_policy.c reads it.
func (v Validator) checkTLSPolicy(value string) []Fault {
	words := dict.Words(value)
	if len(words) == 0 || v.isSubstituted(value) {
		return nil
	}
	var faults []Fault
	fail := func(what, hint string) {
		faults = append(faults, Fault{Kind: api.InvalidValue, Why: "has " + what + ", so Postfix defers its mail", Hint: hint})
	}
	const manual = "smtp_tls_policy_maps in postconf(5)"
	level := strings.ToLower(words[0])
	if !slices.Contains(tlsLevels, level) {
		fail(fmt.Sprintf("the unknown TLS level %.120q", words[0]), hintForWord(level, tlsLevels, manual))
		return faults
	}
	if level == "none" {
		return nil // Postfix ignores the attributes.
	}
	for _, word := range words[1:] {
		name, value, hasValue := strings.Cut(dict.Unbrace(word), "=")
		name = strings.ToLower(strings.TrimSpace(name))
		switch {
		case !hasValue || value == "" && name != "exclude" && name != "protocols":
			fail(fmt.Sprintf("%.120q instead of name=value", word), "see "+manual)
		case !slices.Contains(tlsAttributes, name):
			fail(fmt.Sprintf("the unknown attribute %.120q", name), hintForWord(name, tlsAttributes, manual))
		case v.Service != nil && !hasTLSAttribute(v.Service.Value("mail_version"), name):
			fail(fmt.Sprintf("the attribute %q, which this version of Postfix does not know", name), "remove it, or upgrade Postfix")
		case name == "match" && (level == "may" || level == "encrypt"):
			fail("match= at the level "+level, "use the level verify or secure, or remove match=")
		}
	}
	return faults
}
