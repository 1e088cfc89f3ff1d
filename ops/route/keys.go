package route

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"postraft/dict/mailaddr"
	"postraft/ops/route/conf"
)

// A lookupKey is one of the forms in which Postfix looks up an address or a hostname.
type lookupKey struct {
	text string

	// full is true for a complete address or name. Postfix looks up only full keys in pattern tables.
	full bool

	// quoted is true if the next key is the same one without the quotes around its local part.
	quoted bool

	// extension is the address extension, with its delimiter, that was removed to form text.
	extension string
}

func fullKey(text string) lookupKey {
	return lookupKey{
		text: text,
		full: true,
	}
}

// keySequence concatenates groups of keys, and marks the first key as full. There must be at least one key.
func keySequence(groups ...[]lookupKey) []lookupKey {
	keys := slices.Concat(groups...)
	keys[0].full = true
	if keys[0].quoted {
		keys[1].full = true
	}
	return keys
}

// AddressKeys returns the keys for which the daemon of a service may search a table of addresses, such as virtual_mailbox_maps. They
// are not folded. They include the bare local part, which Postfix tries only for a local domain.
func AddressKeys(service *conf.Service, address string) []string {
	cfg := &config{service: service}
	localPart, domain := mailaddr.Split(address)
	atDomain := "@" + domain
	keys := make([]string, 0, 5)
	for _, suffix := range []string{atDomain, ""} {
		for _, key := range localPartKeys(cfg, localPart, suffix) {
			keys = append(keys, key.text)
		}
	}
	return append(keys, atDomain)
}

// localPartKeys returns the key "user+extension" and, if there is an extension, "user". It appends suffix, such as
// "@example.com", to both.
func localPartKeys(cfg *config, localPart, suffix string) []lookupKey {
	keys := appendKey(make([]lookupKey, 0, 3), localPart, suffix, "")
	user, extension := splitExtension(cfg, localPart)
	if extension != "" {
		keys = appendKey(keys, user, suffix, extension)
	}
	return keys
}

// appendKey appends the key for a local part. If the local part needs quotes, Postfix tries it with and then without
// them. The null address has only the form "".
func appendKey(keys []lookupKey, localPart, suffix, extension string) []lookupKey {
	external := mailaddr.QuoteLocalPart(localPart)
	if external != localPart {
		keys = append(keys, lookupKey{
			text:      external + suffix,
			quoted:    localPart+suffix != "",
			extension: extension,
		})
	}
	if localPart+suffix == "" {
		return keys
	}
	return append(keys, lookupKey{
		text:      localPart + suffix,
		extension: extension,
	})
}

// domainKeys returns the keys for a domain and each of its parents. A parent is looked up as "example.com" if feature
// is listed in parent_domain_matches_subdomains, and otherwise as ".example.com".
func domainKeys(cfg *config, domain, feature string) []lookupKey {
	parentPrefix := "."
	if cfg.hasWord("parent_domain_matches_subdomains", feature) {
		parentPrefix = ""
	}

	keys := []lookupKey{{text: domain}}
	for parent := parentDomain(domain); parent != ""; parent = parentDomain(parent) {
		keys = append(keys, lookupKey{text: parentPrefix + parent})
	}
	return keys
}

// parentDomain removes the first label of a domain. It returns "" for a top-level domain.
func parentDomain(domain string) string {
	_, parent, _ := strings.Cut(domain, ".")
	return parent
}

// networkKeys returns the keys for an IP address and its networks, as access(5) describes them: 192.0.2.1, 192.0.2,
// 192.0 and 192. An IPv6 address is shortened at each colon.
func networkKeys(addr netip.Addr) []lookupKey {
	var keys []lookupKey
	text := addr.String()
	for text != "" {
		keys = append(keys, lookupKey{text: text})

		lastSeparator := strings.LastIndexAny(text, ".:")
		if lastSeparator < 0 {
			break
		}
		text = text[:lastSeparator]
	}
	return keys
}

// splitExtension splits a local part such as "user+extension" at the first recipient_delimiter. The extension includes
// the delimiter, and is empty if the local part must not be split (split_addr.c).
func splitExtension(cfg *config, localPart string) (user, extension string) {
	delimiters := cfg.value("recipient_delimiter")
	at := strings.IndexAny(localPart, delimiters)
	if at <= 0 || isReservedLocalPart(cfg, localPart) {
		return localPart, ""
	}

	hyphenIsDelimiter := strings.Contains(delimiters, "-")
	if hyphenIsDelimiter && isMailingListRole(localPart) && cfg.enabled("owner_request_special") {
		return localPart, ""
	}
	return localPart[:at], localPart[at:]
}

// isReservedLocalPart reports whether Postfix itself uses a local part. Such a local part is never split, and always
// exists in a local domain.
func isReservedLocalPart(cfg *config, localPart string) bool {
	folded := cfg.fold(localPart)
	return folded == postmaster || folded == mailerDaemon || isDoubleBounceSender(cfg, localPart)
}

// isDoubleBounceSender reports whether a local part is the one from which Postfix sends postmaster notifications.
func isDoubleBounceSender(cfg *config, localPart string) bool {
	return cfg.fold(localPart) == cfg.fold(cfg.value("double_bounce_sender"))
}

// isMailingListRole reports whether a local part has the form owner-listname or listname-request.
func isMailingListRole(localPart string) bool {
	lower := strings.ToLower(localPart)
	return strings.HasPrefix(lower, "owner-") || strings.HasSuffix(lower, "-request")
}

// addressMaps describes a parameter whose tables are keyed by email address, such as virtual_alias_maps.
type addressMaps struct {
	parameter     string
	kind          searchKind
	matchFormat   string // see search.matchFormat; the subject is the address
	conditionName string // see search.conditionName
}

// An addressFinder searches for an email address in all the forms that Postfix tries. It models mail_addr_find.c.
type addressFinder struct {
	config   *config
	privacy  *privacy
	searcher *searcher
	lists    *listMatcher
}

// find searches maps for an address, with the keys in the order of virtual(5):
//
//	user+extension@domain
//	user@domain
//	user+extension         only if the domain is $myorigin or is listed in $mydestination
//	user                   likewise
//	@domain
func (f *addressFinder) find(maps addressMaps, address string) (match, error) {
	req := search{
		kind:          maps.kind,
		parameter:     maps.parameter,
		tables:        f.config.words(maps.parameter),
		matchFormat:   maps.matchFormat,
		conditionName: maps.conditionName,
		subject:       cmp.Or(address, nullSender),
	}
	if len(req.tables) == 0 {
		return match{}, nil
	}

	localPart, domain := mailaddr.Split(address)
	if domain == "" {
		// The null sender, and the key that stands for it in sender-dependent tables, have no domain.
		req.keys = keySequence(localPartKeys(f.config, localPart, ""))
		return f.searcher.find(req)
	}

	req.keys = keySequence(localPartKeys(f.config, localPart, "@"+domain))
	isLocal, domainErr := f.isLocalDomain(domain)
	if domainErr != nil {
		// Postfix consults mydestination only after the keys with a domain, so a match for those still counts.
		m, err := f.searcher.find(req)
		if err != nil || m.found {
			return m, err
		}
		return match{}, domainErr
	}

	if isLocal {
		req.keys = append(req.keys, localPartKeys(f.config, localPart, "")...)
	}
	req.keys = append(req.keys, lookupKey{text: "@" + domain})
	return f.searcher.find(req)
}

// findVisible is like find, for callers that will reveal the value. It aborts the trace if the match is hidden.
func (f *addressFinder) findVisible(maps addressMaps, address string) (match, error) {
	m, err := f.find(maps, address)
	if err != nil {
		return match{}, err
	}
	return f.privacy.requireVisible(m)
}

// isLocalDomain reports whether a domain is $myorigin or is listed in $mydestination.
func (f *addressFinder) isLocalDomain(domain string) (bool, error) {
	if f.config.fold(domain) == f.config.fold(f.config.myorigin()) {
		return true, nil
	}
	return f.lists.isLocalDomain(domain)
}
