package route

import (
	"errors"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// This file rewrites addresses with canonical(5) tables, masquerading and virtual(5) aliases. All addresses are in standard form.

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

// canonicalize applies the canonical tables and then masquerading. If a lookup fails, it returns the error together
// with the address as rewritten so far.
func (s *services) canonicalize(address string, role addressRole) (string, error) {
	for _, pass := range canonicalPasses(role) {
		if !s.config.hasWord(pass.classesParameter, string(role)) {
			continue
		}
		var err error
		if role == envelopeSender && !s.senderDecidesRoute() {
			pass.maps.conditionName = pass.maps.parameter
		}
		address, err = s.mapRecursively(pass.maps, address)
		if err != nil {
			return address, err
		}
	}

	if s.config.isSet("masquerade_domains") && s.config.hasWord("masquerade_classes", string(role)) {
		return s.masquerade(address)
	}
	return address, nil
}

// senderDecidesRoute reports whether the sender can change the recipients or the transport of a message.
func (s *services) senderDecidesRoute() bool {
	return s.config.value("sender_bcc_maps") != "" ||
		s.resolver.config.value("sender_dependent_relayhost_maps") != "" ||
		s.resolver.config.value("sender_dependent_default_transport_maps") != ""
}

// mapGeneric applies the generic(5) tables of smtp(8) or lmtp(8), whichever is the protocol. They are not applied to their
// own result (smtp_map11.c).
func (s *services) mapGeneric(protocol, address string) (string, error) {
	maps := addressMaps{
		parameter:   protocol + "_generic_maps",
		matchFormat: "On the way out, %[1]s becomes %[2]s.",
	}
	if !s.config.isSet(maps.parameter) {
		return address, nil
	}
	results, err := s.mapAddress(maps, address)
	if len(results) == 0 {
		return address, err
	}
	return results[0], nil
}

// mapRecursively applies canonical tables until the address stops changing. If a value lists several addresses, Postfix
// uses only the first (cleanup_map11.c).
func (s *services) mapRecursively(maps addressMaps, address string) (string, error) {
	for range maxCanonicalRounds {
		results, err := s.mapAddress(maps, address)
		if err != nil {
			return address, err
		}

		previous := address
		if len(results) > 0 {
			address = results[0]
		}
		if s.config.fold(address) == s.config.fold(previous) {
			break
		}
	}
	return address, nil
}

// masquerade replaces a subdomain by its parent in masquerade_domains. The first entry that covers the domain decides,
// and one that starts with "!" leaves the address unchanged (cleanup_masquerade.c).
func (s *services) masquerade(address string) (string, error) {
	localPart, domain := mailaddr.Split(address)
	exempt, err := s.lists.containsName("masquerade_exceptions", localPart)
	if err != nil || exempt {
		return address, err
	}

	domain = s.config.fold(domain)
	for _, entry := range dict.Words(s.config.fold(s.config.value("masquerade_domains"))) {
		parent, excluded := strings.CutPrefix(entry, "!")
		isSubdomain := strings.HasSuffix(domain, "."+parent)
		if isSubdomain && !excluded {
			masqueraded := localPart + "@" + parent
			s.recorder.explain("masquerade_domains", "%s becomes %s.", address, masqueraded)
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
func (s *services) mapAddress(maps addressMaps, address string) ([]string, error) {
	if s.privacy.isForeign(address) {
		s.privacy.skipForeign(address)
		return nil, nil
	}

	entry, err := s.finder.findVisible(maps, address)
	if err != nil || !entry.found {
		return nil, err
	}

	targets := mappingTargets(address, entry)
	if len(targets) == 0 {
		s.recorder.explainCause(CauseLookupFailure, maps.parameter, "The value for %s has no address.", address)
		return nil, dict.ErrRetry
	}

	results := make([]string, 0, len(targets))
	for _, target := range targets {
		result := s.rewriter.standardizeMember(target)
		if entry.extension != "" && s.propagatesExtensions(maps) {
			result = mailaddr.WithExtension(result, entry.extension)
			s.recorder.explain("propagate_unmatched_extensions", "The extension %s is kept.", entry.extension)
		}
		results = append(results, result)
	}
	return results, nil
}

// propagatesExtensions reports whether the results of maps inherit an address extension that the matching key lacks.
func (s *services) propagatesExtensions(maps addressMaps) bool {
	feature := "canonical"
	switch {
	case maps == virtualAliasMaps:
		feature = "virtual"
	case strings.HasSuffix(maps.parameter, "_generic_maps"):
		feature = "generic"
	}
	return s.config.hasWord("propagate_unmatched_extensions", feature)
}

// mappingTargets returns the addresses in the entry that was found for an address.
func mappingTargets(address string, entry match) []dict.Recipient {
	if entry.value == nullSender {
		return []dict.Recipient{{}}
	}
	return dict.ParseRecipients(mappedList(address, entry))
}

// mappedList returns the value of the entry that was found for an address. A value of the form @otherdomain gets the local part.
func mappedList(address string, entry match) string {
	if !strings.HasPrefix(entry.value, "@") {
		return entry.value
	}
	user := strings.TrimSuffix(mailaddr.LocalPart(address), entry.extension)
	return mailaddr.Quote(user + entry.value)
}

// errAliasLimit means that an expansion exceeds one of the virtual_alias_*_limit parameters.
var errAliasLimit = errors.New("virtual alias expansion exceeds a limit")

// expandAliases applies virtual_alias_maps recursively, as virtual(5) describes, and returns the final recipients of an
// address. It returns errAliasLimit for an alias loop or an oversized expansion.
func (s *services) expandAliases(address string) ([]string, error) {
	e := &aliasExpansion{
		services:        s,
		original:        address,
		pending:         []string{address},
		selfReferential: make(map[string]bool),
	}
	var final []string
	for len(e.pending) > 0 {
		if err := e.checkSize(len(final) + len(e.pending)); err != nil {
			return nil, err
		}
		if err := e.expandFirst(); err != nil {
			return nil, err
		}
		final = append(final, e.pending[0])
		e.pending = e.pending[1:]
	}
	return final, nil
}

// An aliasExpansion is the state of expanding one recipient. It visits addresses in the same order as cleanup_map1n.c,
// because the limits depend on that order: only the chain of first members counts as recursion, and duplicates count
// as recipients.
type aliasExpansion struct {
	*services
	original string   // the recipient that is being expanded
	pending  []string // the addresses that may still be aliases

	// selfReferential holds the case-folded aliases that list themselves as a member. They are expanded only once.
	selfReferential map[string]bool
}

// expandFirst replaces the first pending address by its first member until it is no longer an alias. All other members
// are appended to the pending addresses.
func (e *aliasExpansion) expandFirst() error {
	for depth := 1; ; depth++ {
		alias := e.config.fold(e.pending[0])
		if e.selfReferential[alias] {
			return nil
		}
		if err := e.checkDepth(depth); err != nil {
			return err
		}

		members, err := e.mapAddress(virtualAliasMaps, e.pending[0])
		if err != nil || len(members) == 0 {
			return err
		}
		for _, member := range members {
			if err := e.checkAddressLength(member); err != nil {
				return err
			}
			if e.config.fold(member) == alias {
				e.selfReferential[alias] = true
			}
		}

		e.pending[0] = members[0]
		e.pending = append(e.pending, members[1:]...)

		// Postfix notices an oversized expansion only at the end of the chain. Failing now saves memory.
		if err := e.checkSize(len(e.pending)); err != nil {
			return err
		}
	}
}

func (e *aliasExpansion) checkSize(addresses int) error {
	const format = "The aliases of %s form a loop or expand to more than %d addresses."
	return e.checkLimit("virtual_alias_expansion_limit", addresses, format)
}

func (e *aliasExpansion) checkDepth(depth int) error {
	const format = "The aliases of %s form a loop or are nested %d deep."
	return e.checkLimit("virtual_alias_recursion_limit", depth, format)
}

func (e *aliasExpansion) checkAddressLength(member string) error {
	const format = "The aliases of %s expand to an address longer than %d bytes."
	return e.checkLimit("virtual_alias_address_length_limit", len(member), format)
}

// checkLimit returns errAliasLimit if n exceeds the limit in a parameter. It then records a step, whose format receives
// the original recipient and the limit.
func (e *aliasExpansion) checkLimit(parameter string, n int, format string) error {
	limit := e.config.number(parameter)
	if n <= limit {
		return nil
	}
	e.recorder.explainCause(CauseAliasLoop, parameter, format, e.original, limit)
	return errAliasLimit
}
