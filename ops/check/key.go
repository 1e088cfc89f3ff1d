package check

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
)

// A flaw says what is wrong with a key or a value, and what to do. The zero value means that nothing is.
type flaw struct {
	why  string
	hint string
}

// checkKey reports a key that no lookup can match, in any role of its table and in any instance. It returns whether the key
// is effective.
func (c *checker) checkKey(e entry) bool {
	if isOrdinaryAddress(e.key) && takesAddresses(c.uses[e.table]) {
		return true
	}
	var first flaw
	for _, u := range c.found.site.uses[e.table] {
		found := c.keyFlaw(e, u)
		if found.why == "" {
			return true
		}
		if first.why == "" {
			first = found
		}
	}
	c.report(e, api.IneffectiveKey, fmt.Sprintf("the key %s never matches, because %s", shorten(e.key), first.why), first.hint)
	return false
}

// isOrdinaryAddress reports whether a key is user@domain, in lower case and without special characters.
func isOrdinaryAddress(key string) bool {
	at := strings.IndexByte(key, '@')
	return at > 0 && isPlain(key[:at]) && isPlain(key[at+1:])
}

// isPlain reports whether text is not empty, and has only lower-case letters, digits and harmless punctuation.
func isPlain(text string) bool {
	for i := range len(text) {
		b := text[i]
		isAlphanumeric := ('a' <= b && b <= 'z') || ('0' <= b && b <= '9')
		if !isAlphanumeric && b != '.' && b != '-' && b != '_' && b != '+' && b != '=' {
			return false
		}
	}
	return text != ""
}

// takesAddresses is a shortcut for the roles of most large tables.
func takesAddresses(uses []use) bool {
	return hasRole(uses, catalog.Aliases) || hasRole(uses, catalog.Recipients)
}

// keyFlaw returns why a key cannot match in one use of its table.
func (c *checker) keyFlaw(e entry, u use) flaw {
	if u.keys == catalog.UnknownKeys || u.keys == catalog.TextKeys {
		return flaw{}
	}
	if found := paddingFlaw(e.key); found.why != "" || u.role == catalog.LocalAliases {
		return found
	}
	found := syntaxFlaw(e.key)
	switch {
	case found.why != "":
		return found
	case u.role == catalog.Access:
		found = c.accessKeyFlaw(e, u)
	case u.keys == catalog.AddressKeys:
		found = c.addressKeyFlaw(e, u)
	case u.keys == catalog.TransportKeys:
		found = c.patternKeyFlaw(e, u, "transport_maps")
	case u.keys == catalog.DomainKeys:
		found = c.domainKeyFlaw(e, u)
	case u.keys == catalog.HostKeys:
		found = clientListKeyFlaw(e.key, u)
	}

	hasUpperCase := strings.ContainsFunc(e.key, func(r rune) bool { return 'A' <= r && r <= 'Z' })
	if found.why == "" && hasUpperCase {
		return flaw{why: "Postfix looks up keys in lower case", hint: "write it in lower case"}
	}
	return found
}

// paddingFlaw checks for the characters that come along unseen when a key is pasted.
func paddingFlaw(key string) flaw {
	const joiners = "\u200c\u200d" // Some scripts need them between their letters.
	var visible []rune
	for _, r := range key {
		isInvisible := r != ' ' && unicode.In(r, unicode.White_Space, unicode.Cc, unicode.Cf)
		joinsLetters := strings.ContainsRune(joiners, r) && len(visible) > 0 && visible[len(visible)-1] > unicode.MaxASCII
		if !isInvisible || joinsLetters {
			visible = append(visible, r)
		}
	}
	cleaned := strings.TrimSpace(string(visible))
	if cleaned == key || !utf8.ValidString(key) {
		return flaw{}
	}
	return flaw{why: fmt.Sprintf("it has white space or an invisible character (%+q)", shorten(key)), hint: "write " + shorten(cleaned)}
}

// strayPrefix matches a key that starts with a tag from a link, from Active Directory or from Sendmail's access file. It captures the tag
// and the rest.
var strayPrefix = regexp.MustCompile(`(?i)^((?:mailto|smtp|sip|rfc822|https?|from|to|connect|ipv6)[:;]/*)(.*[@.:].*)$`)

// addressList matches an address that is followed by the separator of a list or of CSV.
var addressList = regexp.MustCompile(`^[^"]*@[^"]*[,;]`)

// syntaxFlaw checks for a key in the syntax of another kind of table.
func syntaxFlaw(key string) flaw {
	if parts := strayPrefix.FindStringSubmatch(key); parts != nil {
		return flaw{why: "Postfix looks up keys without the prefix " + parts[1], hint: "write " + shorten(parts[2])}
	}
	stem, hasPunctuation := strings.CutSuffix(key, ":")
	if !hasPunctuation {
		stem, hasPunctuation = strings.CutSuffix(key, ",")
	}
	isExpression := strings.HasPrefix(key, "/") && strings.LastIndexByte(key, '/') > 0 || strings.HasPrefix(key, "^") || strings.Contains(key, `\.`)
	switch {
	case isExpression:
		return flaw{why: "only a regexp or pcre table understands a regular expression", hint: "put it into such a table"}
	case hasPunctuation && !strings.Contains(stem, ":"):
		return flaw{why: "the punctuation at its end is part of the key", hint: "write " + shorten(stem)}
	case strings.Contains(key, "@@"):
		return flaw{why: "it has @ twice", hint: "write " + shorten(strings.ReplaceAll(key, "@@", "@"))}
	case addressList.MatchString(key):
		return flaw{why: "a comma or a semicolon is part of the key", hint: "give each address its own entry, with white space before the value"}
	case strings.HasSuffix(key, ".") && len(key) > 1:
		return flaw{why: "Postfix looks up names and networks without a dot at the end", hint: "write " + shorten(strings.TrimRight(key, "."))}
	default:
		return flaw{}
	}
}

// addressKeyFlaw checks a key of virtual(5), or of a table with the same keys.
func (c *checker) addressKeyFlaw(e entry, u use) flaw {
	key := e.key
	domain, isWildcard := strings.CutPrefix(key, "*@")
	switch {
	case isWildcard && !strings.Contains(domain, "*"):
		return wildcardFlaw("write @" + shorten(domain))
	case hasWildcard(key):
		return wildcardFlaw("list each domain, or use a regexp table")
	case strings.HasSuffix(key, "@"):
		return flaw{why: u.Parameter + " has no keys of the form user@", hint: "add the domain"}
	case strings.HasPrefix(key, ".") || strings.Contains(key, "@."):
		return flaw{why: u.Parameter + " does not match subdomains", hint: "list each domain, or use a regexp table"}
	case c.lacksAtSign(e, u):
		return flaw{why: u.Parameter + " takes a key without @ for the name of a user", hint: "write @" + shorten(key)}
	default:
		return bracketFlaw(key)
	}
}

// lacksAtSign reports whether a key in a table of addresses is a hosted domain, and is meant for all its addresses.
func (c *checker) lacksAtSign(e entry, u use) bool {
	if strings.Contains(e.key, "@") || !strings.Contains(e.key, ".") || hasRole(c.uses[e.table], catalog.Domains) {
		return false
	}
	// These two tables list their domains by default, and many keep such a line after the domains have moved elsewhere.
	isLeftOver := (u.Parameter == virtualAliasMaps || u.values == catalog.MailboxPath) && !strings.Contains(e.value, "@")
	if isLeftOver {
		return false
	}
	// There can be many names such as ann.lee, so no slow table is asked.
	class, isKnown := c.raftOnly().TracerAt(c.after).Classify(e.key)
	return isKnown && class.Class != ""
}

// domainKeyFlaw checks a key in a table of domains.
func (c *checker) domainKeyFlaw(e entry, u use) flaw {
	at := strings.LastIndexByte(e.key, '@')
	switch {
	case at >= 0:
		return flaw{why: u.Parameter + " lists domains, not addresses", hint: "write " + shorten(e.key[at+1:])}
	case u.Parameter == relayDomains && e.key != "*":
		return c.patternKeyFlaw(e, u, relayDomains)
	case strings.Contains(e.key, "*"):
		return wildcardFlaw("list each domain, or use a regexp table")
	case u.role == catalog.Domains && strings.HasPrefix(e.key, ".") && !c.hasKey(e.table, e.key[1:]):
		return flaw{why: u.Parameter + " does not match subdomains", hint: "list each domain, or use a regexp table"}
	default:
		return flaw{}
	}
}

// accessKeyFlaw checks a key of an access(5) table.
func (c *checker) accessKeyFlaw(e entry, u use) flaw {
	const feature = "smtpd_access_maps"
	switch u.Restriction {
	case "check_sender_access", "check_recipient_access":
		if e.key == strings.ToLower(u.service.Value("smtpd_null_access_lookup_key")) {
			return flaw{}
		}
		if _, isNetwork := firstAddressOf(e.key); isNetwork && !strings.HasSuffix(e.key, "]") {
			return flaw{why: u.Restriction + " looks up mail addresses, not clients", hint: "put it into a table of clients, of the type cidr"}
		}
	case "check_client_access", "check_reverse_client_hostname_access":
		if strings.Contains(e.key, "@") {
			return flaw{why: u.Restriction + " looks up hosts, not mail addresses", hint: "put it into a table of senders"}
		}
		found := networkKeyFlaw(e.key)
		if found.why != "" {
			return found
		}
	default:
		if u.keys == catalog.HostKeys && strings.Contains(e.key, "/") {
			return networkKeyFlaw(e.key)
		}
		if u.keys == catalog.HostKeys && strings.HasPrefix(e.key, "@") {
			return c.patternKeyFlaw(e, u, feature)
		}
		// Otherwise, a HELO name or a login can be any text.
		if !strings.HasPrefix(e.key, "*.") || strings.Count(e.key, "*") > 1 {
			return flaw{}
		}
	}
	if e.key == "*" {
		return wildcardFlaw("put the action into the restriction list in main.cf")
	}
	return c.patternKeyFlaw(e, u, feature)
}

// patternKeyFlaw checks a key of a table in which a domain can stand for its addresses and subdomains. feature is the name
// of such tables in parent_domain_matches_subdomains.
func (c *checker) patternKeyFlaw(e entry, u use, feature string) flaw {
	domain := strings.TrimPrefix(e.key, "*")
	if strings.HasPrefix(domain, "@") && !strings.Contains(domain, "*") {
		return flaw{why: "this table takes a whole domain without @ or *", hint: "write " + shorten(domain[1:])}
	}
	if !strings.HasPrefix(domain, ".") {
		if e.key != "*" && hasWildcard(e.key) {
			return wildcardFlaw("write the domain or the network alone, or use a regexp table")
		}
		return bracketFlaw(e.key)
	}

	matchesParents := hasWord(u.service, "parent_domain_matches_subdomains", feature)
	switch {
	case domain != e.key && matchesParents:
		return wildcardFlaw("write " + shorten(domain[1:]) + ", which includes its subdomains")
	case domain != e.key:
		return wildcardFlaw("write " + shorten(domain))
	case matchesParents && !c.hasKey(e.table, domain[1:]):
		// Many lists have both forms, so that they work with either setting.
		return flaw{
			why:  "parent_domain_matches_subdomains includes " + feature,
			hint: "write " + shorten(domain[1:]) + ", which then includes its subdomains",
		}
	default:
		return flaw{}
	}
}

// networkKeyFlaw checks a key that stands for a client.
func networkKeyFlaw(key string) flaw {
	bare := withoutBrackets(key)
	if _, err := netip.ParseAddr(bare); err == nil && bare != key {
		return flaw{why: "Postfix looks up the address of a client without brackets", hint: "write " + bare}
	}
	_, err := netip.ParsePrefix(bare)
	if err != nil {
		return flaw{}
	}
	return flaw{why: "only a cidr table understands network/length", hint: "put it into a cidr table"}
}

func withoutBrackets(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, "[", ""), "]", "")
}

// leadingOctets matches a network as access(5) writes it, such as 192.0.2.
var leadingOctets = regexp.MustCompile(`^\d+(\.\d+){0,2}$`)

// clientListKeyFlaw checks a key in a list of clients such as mynetworks, which unlike an access table does not shorten an address.
func clientListKeyFlaw(key string, u use) flaw {
	if leadingOctets.MatchString(key) {
		return flaw{why: u.Parameter + " looks up only whole IP addresses", hint: "put the network into a cidr table"}
	}
	return networkKeyFlaw(key)
}

// hasWildcard reports whether a key has a * in its domain, or as its whole local part. Elsewhere it is a valid character.
func hasWildcard(key string) bool {
	at := strings.LastIndexByte(key, '@')
	return strings.HasPrefix(key, "*@") || strings.Contains(key[at+1:], "*")
}

func wildcardFlaw(hint string) flaw {
	return flaw{why: "* is not a wildcard in this table", hint: hint}
}

// bracketFlaw checks for an address that was copied from a log or a header.
func bracketFlaw(key string) flaw {
	if !strings.HasPrefix(key, "<") || !strings.HasSuffix(key, ">") || !strings.Contains(key, "@") {
		return flaw{}
	}
	return flaw{why: "Postfix looks up addresses without angle brackets", hint: "write " + shorten(strings.Trim(key, "<>"))}
}

// hasKey reports whether a table has a key after the change.
func (c *checker) hasKey(table, key string) bool {
	_, found := c.after(table).Get([]byte(key))
	return found
}

// classesOf returns the address classes that list a domain, if that is a conflict. As in Postfix, mydestination may overlap
// with relay_domains, which used to be the default.
func (c *checker) classesOf(domain string) []string {
	const unlikelyDomain = "any-domain.invalid"
	var classes []string
	for _, class := range domainClasses {
		// A list that matches every domain is meant as a fallback.
		if c.tracer.Lists(class, domain) && !c.tracer.Lists(class, unlikelyDomain) {
			classes = append(classes, class)
		}
	}
	if len(classes) < 2 || slices.Equal(classes, []string{myDestination, relayDomains}) {
		return nil
	}
	return classes
}

// conflictProblem describes a domain that several address classes list.
func conflictProblem(domain string, classes []string) api.Problem {
	return api.Problem{
		Kind:    api.DomainClassConflict,
		Message: fmt.Sprintf("%s is listed in %s, and Postfix uses only the first", shorten(domain), strings.Join(classes, " and ")),
		Hint:    "keep the domain in one of them",
	}
}
