package route

import (
	"regexp"
	"strings"

	"postraft/dict"
)

// maxCanonicalRounds is how many times cleanup(8) applies canonical tables to their own result (cleanup_map11.c).
const maxCanonicalRounds = 10

// canonicalFormat explains a match in any of the canonical(5) tables.
const canonicalFormat = "The canonical form of %[1]s is %[2]s."

// The tables with which cleanup(8) rewrites addresses.
var (
	senderCanonicalMaps = addressMaps{
		parameter:   "sender_canonical_maps",
		matchFormat: canonicalFormat,
	}
	recipientCanonicalMaps = addressMaps{
		parameter:   "recipient_canonical_maps",
		matchFormat: canonicalFormat,
	}
	canonicalMaps = addressMaps{
		parameter:   "canonical_maps",
		matchFormat: canonicalFormat,
	}
	virtualAliasMaps = addressMaps{
		parameter:   "virtual_alias_maps",
		matchFormat: "%[1]s is an alias for %[2]s.",
	}
)

// An addressRole is the position of an address in the envelope, as spelled in canonical_classes and masquerade_classes.
type addressRole string

const (
	envelopeSender    addressRole = "envelope_sender"
	envelopeRecipient addressRole = "envelope_recipient"
)

// A canonicalPass is one set of canonical tables, with the parameter that lists the roles to which it applies.
type canonicalPass struct {
	maps             addressMaps
	classesParameter string
}

// canonicalPasses returns the canonical tables for a role, in the order in which Postfix applies them.
func canonicalPasses(role addressRole) []canonicalPass {
	specific := canonicalPass{
		maps:             recipientCanonicalMaps,
		classesParameter: "recipient_canonical_classes",
	}
	if role == envelopeSender {
		specific = canonicalPass{
			maps:             senderCanonicalMaps,
			classesParameter: "sender_canonical_classes",
		}
	}
	common := canonicalPass{
		maps:             canonicalMaps,
		classesParameter: "canonical_classes",
	}
	return []canonicalPass{specific, common}
}

// An addressMapper rewrites addresses with canonical(5) tables, masquerading and virtual(5) aliases. It takes and
// returns addresses in standard form.
type addressMapper struct {
	*services // the recorder, config and other services of the trace
}

// canonicalize applies the canonical tables and then masquerading. If a lookup fails, it returns the error together
// with the address as rewritten so far.
func (m *addressMapper) canonicalize(address string, role addressRole) (string, error) {
	for _, pass := range canonicalPasses(role) {
		if !m.config.hasWord(pass.classesParameter, string(role)) {
			continue
		}
		var err error
		address, err = m.mapRecursively(pass.maps, address)
		if err != nil {
			return address, err
		}
	}

	if m.config.isSet("masquerade_domains") && m.config.hasWord("masquerade_classes", string(role)) {
		return m.masquerade(address)
	}
	return address, nil
}

// mapRecursively applies canonical tables until the address stops changing. If a value lists several addresses, Postfix
// uses only the first (cleanup_map11.c).
func (m *addressMapper) mapRecursively(maps addressMaps, address string) (string, error) {
	for range maxCanonicalRounds {
		results, err := m.mapAddress(maps, address)
		if err != nil {
			return address, err
		}

		previous := address
		if len(results) > 0 {
			address = results[0]
		}
		if m.config.fold(address) == m.config.fold(previous) {
			break
		}
	}
	return address, nil
}

// masquerade replaces a subdomain by its parent in masquerade_domains. The first entry that covers the domain decides,
// and one that starts with "!" leaves the address unchanged (cleanup_masquerade.c).
func (m *addressMapper) masquerade(address string) (string, error) {
	localPart, domain := splitAddress(address)
	exempt, err := m.lists.containsName("masquerade_exceptions", localPart)
	if err != nil || exempt {
		return address, err
	}

	domain = m.config.fold(domain)
	for _, entry := range dict.Words(m.config.fold(m.config.value("masquerade_domains"))) {
		parent, excluded := strings.CutPrefix(entry, "!")
		isSubdomain := strings.HasSuffix(domain, "."+parent)
		if isSubdomain && !excluded {
			masqueraded := localPart + "@" + parent
			m.recorder.explain("masquerade_domains", "%s becomes %s.", address, masqueraded)
			return masqueraded, nil
		}
		if isSubdomain || domain == parent {
			break
		}
	}
	return address, nil
}

// mapAddress returns the addresses to which one lookup in maps rewrites an address. It returns none if there is no
// entry, or if the caller may not follow the address (mail_addr_map.c).
func (m *addressMapper) mapAddress(maps addressMaps, address string) ([]string, error) {
	if m.privacy.isForeign(address) {
		m.privacy.skipForeign(address)
		return nil, nil
	}

	entry, err := m.finder.findVisible(maps, address)
	if err != nil || !entry.found {
		return nil, err
	}

	targets := mappingTargets(address, entry)
	if len(targets) == 0 {
		m.recorder.explain(maps.parameter, "The value for %s has no address.", address)
		return nil, dict.ErrRetry
	}

	results := make([]string, 0, len(targets))
	for _, target := range targets {
		result := m.rewriter.standardize(target)
		if entry.extension != "" && m.propagatesExtensions(maps) {
			result = strings.Replace(result, "@", entry.extension+"@", 1)
			m.recorder.explain("propagate_unmatched_extensions", "The extension %s is kept.", entry.extension)
		}
		results = append(results, result)
	}
	return results, nil
}

// propagatesExtensions reports whether the results of maps inherit an address extension that the matching key lacks.
func (m *addressMapper) propagatesExtensions(maps addressMaps) bool {
	feature := "canonical"
	if maps == virtualAliasMaps {
		feature = "virtual"
	}
	return m.config.hasWord("propagate_unmatched_extensions", feature)
}

// mappingTargets returns the addresses in the entry that was found for an address. A value of the form @otherdomain
// keeps the local part, and Postfix treats all of such a value as one address.
func mappingTargets(address string, entry match) []string {
	if !strings.HasPrefix(entry.value, "@") {
		return splitAddressList(entry.value)
	}
	localPart, _ := splitAddress(address)
	user := strings.TrimSuffix(localPart, entry.extension)
	return []string{user + entry.value}
}

// paddedOperatorPattern matches a dot or "@" with the white space around it, which does not end an address in RFC 822.
var paddedOperatorPattern = regexp.MustCompile(`\s*([.@])\s*`)

// splitAddressList splits a list of addresses at commas and white space, and drops display names.
func splitAddressList(list string) []string {
	list = nameAddrPattern.ReplaceAllString(list, ",$1,")
	list = paddedOperatorPattern.ReplaceAllString(list, "$1")
	return strings.FieldsFunc(list, func(r rune) bool {
		return strings.ContainsRune(dict.Separators, r)
	})
}
