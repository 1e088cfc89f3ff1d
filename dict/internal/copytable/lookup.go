package copytable

// Lookup returns the answer that the server would have given for a key.
func (c Copy) Lookup(key string) Answer {
	if key == "" || len(key) > MaxKeyLen || HasMarker(key) {
		return Answer{}
	}
	return c.Probe(key)
}

// Probe is Lookup for a key that may be a template.
func (c Copy) Probe(text string) Answer {
	if stored := c.Get(text); stored != "" {
		return Decode(stored)
	}
	key := Split(text, c.Delimiters)
	if c.Incomplete != "" || !key.isRegular(c.Header) || !c.coversDomain(key.Domain) {
		return Answer{}
	}
	answer := c.mostSpecific(key)
	answer.Value = key.Fill(answer.Value)
	return answer
}

// mostSpecific returns the entry of the most specific template that covers a key. If one entry is more specific in the local part and
// another in the domain, as with postmaster@{domain} and {user}@example.com, the server may combine them, so the answer is unknown.
func (c Copy) mostSpecific(key Key) Answer {
	var forAnyDomain string
	for _, local := range key.localForms() {
		forDomain := c.getOrSimilar(local + key.At + key.Domain)
		switch {
		case forDomain != "" && forAnyDomain != "":
			return Answer{}
		case forDomain != "":
			return Decode(forDomain)
		case forAnyDomain == "" && key.Domain != "":
			forAnyDomain = c.getOrSimilar(local + key.At + AnyDomain)
		}
	}
	return Decode(forAnyDomain)
}
