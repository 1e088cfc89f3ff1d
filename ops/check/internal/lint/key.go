package lint

// This file finds the keys that Postfix never looks up, such as "*@example.com" in virtual_alias_maps, where the catch-all is written
// "@example.com". Which keys work depends on the use of the table: the parameter or restriction that names it. A table can have several
// uses on several relays (Site.Uses), and a key is reported only if it works in none of them.

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/conf"
)

// A flaw says what is wrong with a key or a value, and what to do. The zero value means that nothing is.
type flaw struct {
	why  string
	hint string
}

func (f flaw) exists() bool {
	return f.why != ""
}

// CheckKey reports a key that no lookup can match, in any role of its table and in any instance. It returns whether the key
// is effective.
func (c *Checker) CheckKey(e model.Entry) bool {
	domain := mailaddr.Domain(e.Key)
	if model.IsOrdinaryAddress(e.Key) && mailaddr.IsHostname(domain) && c.Uses[e.Table].TakesAddresses() {
		return true // Most keys of a large table end here.
	}
	var first flaw
	for _, u := range c.Site.Uses[e.Table] {
		found := c.keyFlaw(e, u)
		if !found.exists() {
			return true
		}
		if !first.exists() {
			first = found
		}
	}
	key := findings.Shorten(e.Key)
	problem := api.Problem{Kind: api.IneffectiveKey, Message: fmt.Sprintf("the key %s never matches, because %s", key, first.why), Hint: first.hint}
	hint := fmt.Sprintf("for %s, %s; correct the others likewise", key, first.hint)
	c.ReportCaused(e, findings.WithCause(problem, "a key never matches, because "+first.why, hint), "")
	return false
}

// keyFlaw returns why a key cannot match in one use of its table. The checks that can give the best advice come first.
func (c *Checker) keyFlaw(e model.Entry, u model.Use) flaw {
	if u.Keys == catalog.UnknownKeys || u.Keys == catalog.TextKeys {
		return flaw{}
	}
	if u.Role == catalog.LocalAliases {
		return paddingFlaw(e.Key) // The keys of aliases(5) have a syntax of their own, which the other checks do not know.
	}
	if u.Keys == catalog.HostKeys && u.Role == catalog.Access && isIPv6Network(e.Key) {
		return flaw{} // The colons in a key such as "fd00:" would look like a mistake to the other checks.
	}
	if found := paddingFlaw(e.Key); found.exists() {
		return found
	}
	if found := tagFlaw(e.Key, u); found.exists() {
		return found
	}
	if found := syntaxFlaw(e.Key); found.exists() {
		return found
	}
	if found := c.searchFlaw(e, u); found.exists() {
		return found
	}
	if found := formFlaw(e.Key, u); found.exists() {
		return found
	}
	return caseFlaw(e.Key)
}

// searchFlaw checks for a key that the search order of another kind of table would find, but not that of this one.
func (c *Checker) searchFlaw(e model.Entry, u model.Use) flaw {
	switch {
	case u.Role == catalog.Access:
		return c.accessKeyFlaw(e, u)
	case u.Keys == catalog.AddressKeys:
		return c.addressKeyFlaw(e, u)
	case u.Keys == catalog.TransportKeys:
		return c.patternKeyFlaw(e, u, "transport_maps")
	case u.Keys == catalog.DomainKeys:
		return c.domainKeyFlaw(e, u)
	case u.Keys == catalog.HostKeys:
		return c.clientListKeyFlaw(e, u)
	default:
		return flaw{}
	}
}

// caseFlaw checks for a key that was stored without folding.
func caseFlaw(key string) flaw {
	if !strings.ContainsFunc(key, func(r rune) bool { return 'A' <= r && r <= 'Z' }) {
		return flaw{}
	}
	return flaw{why: "Postfix looks up keys in lower case", hint: "write it in lower case"}
}

// paddingFlaw checks for the characters that come along unseen when a key is pasted.
func paddingFlaw(key string) flaw {
	if !strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return flaw{} // Most keys have only visible ASCII characters.
	}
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
	return flaw{
		why:  fmt.Sprintf("it has white space or an invisible character (%+q)", findings.Shorten(key)),
		hint: "write " + findings.Shorten(cleaned),
	}
}

// addressList matches an address that is followed by the separator of a list or of CSV.
var addressList = regexp.MustCompile(`^[^"]*@[^"]*[,;]`)

// syntaxFlaw checks for a key in the syntax of another kind of table.
func syntaxFlaw(key string) flaw {
	stem, hasPunctuation := strings.CutSuffix(key, ":")
	if !hasPunctuation {
		stem, hasPunctuation = strings.CutSuffix(key, ",")
	}
	isExpression := strings.HasPrefix(key, "/") && strings.LastIndexByte(key, '/') > 0 || strings.HasPrefix(key, "^") || strings.Contains(key, `\.`)
	switch {
	case isExpression:
		return flaw{why: "only a regexp or pcre table understands a regular expression", hint: "put it into such a table"}
	case hasPunctuation && !strings.Contains(stem, ":"):
		return flaw{why: "the punctuation at its end is part of the key", hint: "write " + findings.Shorten(stem)}
	case strings.Contains(key, "@@"):
		return flaw{why: "it has @ twice", hint: "write " + findings.Shorten(strings.ReplaceAll(key, "@@", "@"))}
	case strings.ContainsAny(key, ",;") && addressList.MatchString(key):
		return flaw{why: "a comma or a semicolon is part of the key", hint: "give each address its own entry, with white space before the value"}
	case strings.HasSuffix(key, ".") && len(key) > 1:
		name := strings.TrimRight(key, ".")
		return flaw{why: "Postfix looks up names and networks without a dot at the end", hint: "write " + findings.Shorten(name)}
	default:
		return flaw{}
	}
}

// addressKeyFlaw checks a key of virtual(5), or of a table with the same keys.
func (c *Checker) addressKeyFlaw(e model.Entry, u model.Use) flaw {
	key := e.Key
	domain, isWildcard := strings.CutPrefix(key, "*@")
	switch {
	case isWildcard && !strings.Contains(domain, "*"):
		return wildcardFlaw("write @" + findings.Shorten(domain))
	case hasWildcard(key):
		return wildcardFlaw("list each domain, or use a regexp table")
	case strings.HasSuffix(key, "@"):
		return flaw{why: u.Parameter + " has no keys of the form user@", hint: "add the domain"}
	case strings.HasPrefix(key, ".") || strings.Contains(key, "@."):
		return flaw{why: u.Parameter + " does not match subdomains", hint: "list each domain, or use a regexp table"}
	case c.lacksAtSign(e, u):
		return flaw{why: u.Parameter + " takes a key without @ for the name of a user", hint: "write @" + findings.Shorten(key)}
	default:
		return bracketFlaw(key)
	}
}

// lacksAtSign reports whether a key in a table of addresses is a hosted domain, and is meant for all its addresses.
func (c *Checker) lacksAtSign(e model.Entry, u model.Use) bool {
	if strings.Contains(e.Key, "@") || !strings.Contains(e.Key, ".") || c.Uses[e.Table].HasRole(catalog.Domains) {
		return false
	}
	// These two tables list their domains by default, and many keep such a line after the domains have moved elsewhere.
	isLeftOver := (u.Parameter == model.VirtualAliasMaps || u.Values == catalog.MailboxPath) && !strings.Contains(e.Value, "@")
	if isLeftOver {
		return false
	}
	// There can be many names such as ann.lee, so no slow table is asked.
	class, isKnown := c.RaftOnlyTracerAt(c.After).Classify(e.Key)
	return isKnown && class.Class != ""
}

func (c *Checker) domainKeyFlaw(e model.Entry, u model.Use) flaw {
	_, domain, hasAt := mailaddr.Cut(e.Key)
	switch {
	case hasAt:
		return flaw{why: u.Parameter + " lists domains, not addresses", hint: "write " + findings.Shorten(domain)}
	case u.Parameter == model.RelayDomains && e.Key != "*":
		return c.patternKeyFlaw(e, u, model.RelayDomains)
	case strings.Contains(e.Key, "*"):
		return wildcardFlaw("list each domain, or use a regexp table")
	case u.Role == catalog.Domains && strings.HasPrefix(e.Key, ".") && !c.HasKey(e.Table, e.Key[1:]):
		return flaw{why: u.Parameter + " does not match subdomains", hint: "list each domain, or use a regexp table"}
	default:
		return flaw{}
	}
}

// accessFeature is the name of access(5) tables in parent_domain_matches_subdomains.
const accessFeature = "smtpd_access_maps"

// accessKeyFlaw checks a key of an access(5) table. The restriction that uses the table decides what is looked up.
func (c *Checker) accessKeyFlaw(e model.Entry, u model.Use) flaw {
	switch u.Restriction {
	case "check_sender_access", "check_recipient_access":
		return c.mailAccessKeyFlaw(e, u)
	case "check_client_access", "check_reverse_client_hostname_access":
		return c.clientAccessKeyFlaw(e, u)
	default:
		return c.otherAccessKeyFlaw(e, u)
	}
}

func (c *Checker) mailAccessKeyFlaw(e model.Entry, u model.Use) flaw {
	if e.Key == strings.ToLower(u.Service.Value("smtpd_null_access_lookup_key")) {
		return flaw{}
	}
	// A literal such as [192.0.2.1] can be the domain of a mail address.
	if _, isNetwork := model.FirstAddressOf(e.Key); isNetwork && !strings.HasSuffix(e.Key, "]") {
		return flaw{why: u.Restriction + " looks up mail addresses, not clients", hint: "put it into a table of clients, of the type cidr"}
	}
	return c.accessPatternFlaw(e, u)
}

func (c *Checker) clientAccessKeyFlaw(e model.Entry, u model.Use) flaw {
	if strings.Contains(e.Key, "@") {
		return flaw{why: u.Restriction + " looks up hosts, not mail addresses", hint: "put it into a table of senders"}
	}
	if found := networkKeyFlaw(e.Key); found.exists() {
		return found
	}
	return c.accessPatternFlaw(e, u)
}

// otherAccessKeyFlaw checks a key of any other access table. A HELO name or a login can be any text, so only evident mistakes count.
func (c *Checker) otherAccessKeyFlaw(e model.Entry, u model.Use) flaw {
	isForHosts := u.Keys == catalog.HostKeys
	isSubdomainWildcard := strings.HasPrefix(e.Key, "*.") && strings.Count(e.Key, "*") == 1
	switch {
	case isForHosts && strings.Contains(e.Key, "/"):
		return networkKeyFlaw(e.Key)
	case isForHosts && strings.HasPrefix(e.Key, "@"), isSubdomainWildcard:
		return c.patternKeyFlaw(e, u, accessFeature)
	default:
		return flaw{}
	}
}

// accessPatternFlaw is patternKeyFlaw for an access table, which unlike transport(5) has no key "*".
func (c *Checker) accessPatternFlaw(e model.Entry, u model.Use) flaw {
	if e.Key == "*" {
		return wildcardFlaw("put the action into the restriction list in main.cf")
	}
	return c.patternKeyFlaw(e, u, accessFeature)
}

// patternKeyFlaw checks a key of a table in which a domain can stand for its addresses and subdomains. feature is the name
// of such tables in parent_domain_matches_subdomains.
func (c *Checker) patternKeyFlaw(e model.Entry, u model.Use, feature string) flaw {
	domain, startsWithStar := strings.CutPrefix(e.Key, "*")
	if strings.HasPrefix(domain, "@") && !strings.Contains(domain, "*") {
		return flaw{why: "this table takes a whole domain without @ or *", hint: "write " + findings.Shorten(domain[1:])}
	}
	if !strings.HasPrefix(domain, ".") {
		if e.Key != "*" && hasWildcard(e.Key) {
			return wildcardFlaw("write the domain or the network alone, or use a regexp table")
		}
		return bracketFlaw(e.Key)
	}

	matchesParents := hasWord(u.Service, "parent_domain_matches_subdomains", feature)
	switch {
	case startsWithStar && matchesParents:
		return wildcardFlaw("write " + findings.Shorten(domain[1:]) + ", which includes its subdomains")
	case startsWithStar:
		return wildcardFlaw("write " + findings.Shorten(domain))
	case matchesParents && !c.HasKey(e.Table, domain[1:]):
		// Many lists have both forms, so that they work with either setting.
		return flaw{
			why:  "parent_domain_matches_subdomains includes " + feature,
			hint: "write " + findings.Shorten(domain[1:]) + ", which then includes its subdomains",
		}
	default:
		return flaw{}
	}
}

// networkKeyFlaw checks a key that stands for a client.
func networkKeyFlaw(key string) flaw {
	bare := model.WithoutBrackets(key)
	if _, err := netip.ParseAddr(bare); err == nil && bare != key {
		return flaw{why: "Postfix looks up the address of a client without brackets", hint: "write " + bare}
	}
	_, err := netip.ParsePrefix(bare)
	if err != nil {
		return flaw{}
	}
	return flaw{why: "only a cidr table understands network/length", hint: "put it into a cidr table"}
}

// clientListKeyFlaw checks a key in a list of clients such as mynetworks, which unlike an access table does not shorten an address.
func (c *Checker) clientListKeyFlaw(e model.Entry, u model.Use) flaw {
	if found := networkKeyFlaw(e.Key); found.exists() {
		return found
	}
	if _, err := netip.ParseAddr(e.Key); err == nil || !looksUpHosts(u) {
		return flaw{}
	}
	// A key such as "cafe" is the start of an IPv6 address, but may also be the name of a host.
	isNetwork := isIPv4Network(e.Key) || (isIPv6Network(e.Key) && !mailaddr.IsHostname(e.Key))
	switch {
	case isNetwork:
		return flaw{why: u.Parameter + " looks up only whole IP addresses", hint: "put the network into a cidr table"}
	case u.Role == catalog.Postscreen:
		return flaw{why: u.Parameter + " looks up only IP addresses", hint: "write the client's address, or put its network into a cidr table"}
	case u.Role == catalog.Networks && strings.HasPrefix(e.Key, "."):
		return c.patternKeyFlaw(e, u, u.Parameter)
	default:
		return flaw{}
	}
}

// hasWildcard reports whether a key has a * in its domain, or as its whole local part. Elsewhere it is a valid character.
func hasWildcard(key string) bool {
	return strings.HasPrefix(key, "*@") || strings.Contains(mailaddr.KeyDomain(key), "*")
}

func wildcardFlaw(hint string) flaw {
	return flaw{why: "* is not a wildcard in this table", hint: hint}
}

// bracketFlaw checks for an address that was copied from a log or a header.
func bracketFlaw(key string) flaw {
	if !strings.HasPrefix(key, "<") || !strings.HasSuffix(key, ">") || !strings.Contains(key, "@") {
		return flaw{}
	}
	return flaw{why: "Postfix looks up addresses without angle brackets", hint: "write " + findings.Shorten(strings.Trim(key, "<>"))}
}

// hasWord reports whether a list parameter of a service contains a word.
func hasWord(service *conf.Service, parameter, word string) bool {
	return slices.Contains(dict.Words(service.Value(parameter)), word)
}
