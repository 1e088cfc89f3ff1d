package check

// Postfix can only be asked whether it hosts one domain. This file lists them, as far as main.cf and the readable tables name them.

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/internal/postfix/catalog"
)

// literalDomains returns the names that a parameter such as relay_domains has itself or in a plain file, without those in tables.
func (c *checker) literalDomains(parameter string) []string {
	var words []string
	for _, word := range dict.Words(c.config.Value(parameter)) {
		words = append(words, word)
		if !strings.HasPrefix(word, "/") || c.tracer.ReadFile == nil {
			continue
		}
		text, _ := c.tracer.ReadFile(word) // A trace reports a missing file.
		for line := range strings.Lines(string(text)) {
			line, _, _ = strings.Cut(line, "#")
			words = append(words, dict.Words(line)...)
		}
	}
	var domains []string
	for _, word := range words {
		if name := strings.ToLower(word); isPlain(name) && name[0] != '.' {
			domains = append(domains, name)
		}
	}
	return domains
}

// listedDomains returns the domains in all address classes. It may have duplicates.
func (c *checker) listedDomains() []string {
	var domains []string
	for _, parameter := range domainClasses {
		domains = append(domains, c.literalDomains(parameter)...)
	}
	for _, table := range c.fixedTables(catalog.Domains) {
		for key, value := range c.after(table).After(nil) {
			// In a table of aliases, "ann.lee ann@example.com" is an alias for a local name.
			if bytes.IndexByte(key, '@') < 0 && bytes.IndexByte(key, '.') > 0 && bytes.IndexByte(value, '@') < 0 {
				domains = append(domains, string(key))
			}
		}
	}
	return domains
}

// firstAddresses returns, by domain, the first mailbox or else the first alias.
func (c *checker) firstAddresses() map[string]string {
	addresses := map[string]string{}
	for _, table := range c.addressTables() {
		for key := range c.after(table).After(nil) {
			at := bytes.LastIndexByte(key, '@')
			if at > 0 && addresses[string(key[at+1:])] == "" && len(addresses) < maxDomains && isOrdinaryAddress(string(key)) {
				addresses[string(key[at+1:])] = string(key)
			}
		}
	}
	return addresses
}

// recipientPerDomain returns one address in each hosted domain, sorted by domain. That is postmaster, unless a table has another.
func (c *checker) recipientPerDomain() []string {
	addresses := c.firstAddresses()
	isListed := map[string]bool{}
	for _, domain := range c.listedDomains() {
		isListed[domain] = true
		if addresses[domain] == "" {
			addresses[domain] = "postmaster@" + domain
		}
	}
	var recipients []string
	c.Batch(func() {
		recipients = nil
		for _, domain := range slices.Sorted(maps.Keys(addresses)) {
			if !isLocalhost(domain) && c.ctx.Err() == nil && (isListed[domain] || c.hosts(domain)) {
				recipients = append(recipients, addresses[domain])
			}
		}
	})
	return recipients
}

// hosts reports whether a domain is known to be in an address class.
func (c *checker) hosts(domain string) bool {
	class, isKnown := c.tracer.Classify(domain)
	return isKnown && class.Class != ""
}

// isLocalhost reports whether a domain is a name such as localhost or localhost.example.com.
func isLocalhost(domain string) bool {
	firstLabel, _, _ := strings.Cut(domain, ".")
	return firstLabel == "localhost"
}

// isHostName reports whether a domain is a name of the host itself, in which its programs send mail.
func (i *instance) isHostName(domain string) bool {
	return strings.EqualFold(domain, i.config.Value("myhostname")) || isLocalhost(domain) || !strings.Contains(domain, ".")
}
