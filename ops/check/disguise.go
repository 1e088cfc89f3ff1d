package check

// Anybody can forge a sender or a HELO name. So an entry such as "example.com OK" in a table of senders opens the relay, if Postfix
// reaches it before reject_unauth_destination. This file derives from each such entry a message that it would permit.

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/internal/catalog"
	"postraft/ops/route"
)

const (
	// maxDisguises is how many entries with the same action are tried for each table.
	maxDisguises = 50

	// maxCombined is how many senders and HELO names are also tried together, in case two lists each need a permit.
	maxCombined = 3

	heloAccess = "check_helo_access"

	// namelessClient is Postfix's name for a client without a verified hostname.
	namelessClient = "unknown"
)

// A disguise has what a stranger says instead of the truth. Empty fields keep the stranger's own values.
type disguise struct {
	sender     string
	helo       string
	clientName string
	localPart  string // of the outside recipient, for a key such as postmaster@

	table string // that has suggested the disguise; empty if main.cf has the table inline
}

// mailFrom returns the message that a stranger at an IP address sends to the outside.
func (d disguise) mailFrom(ip string) route.Mail {
	stranger := strangers()[0]
	return route.Mail{
		Client: cmp.Or(d.clientName, stranger.Helo) + "[" + ip + "]",
		Helo:   cmp.Or(d.helo, stranger.Helo),
		From:   cmp.Or(d.sender, stranger.From),
		To:     cmp.Or(d.localPart, anyLocalPart) + "@" + outsideDomain,
	}
}

func (d disguise) isCombined() bool {
	return d.sender != "" && d.helo != ""
}

// String returns the words that follow "any client", with a leading space.
func (d disguise) String() string {
	switch {
	case d.isCombined():
		return " that greets as " + shorten(d.helo) + " and gives the sender " + shorten(d.sender)
	case d.sender != "":
		return " that gives the sender " + shorten(d.sender)
	case d.helo != "":
		return " that greets as " + shorten(d.helo)
	case d.clientName != "":
		return " without a hostname"
	case d.localPart != "":
		return " that writes to " + shorten(d.localPart) + " in any domain"
	default:
		return ""
	}
}

// canBeForged reports whether a stranger can make a fixed key match in one use of an access table.
func canBeForged(key string, u use) bool {
	switch {
	case u.keys == catalog.SenderKeys || u.Restriction == heloAccess:
		return true
	case u.keys == catalog.RecipientKeys:
		return strings.HasSuffix(key, "@") // Permitting a whole address or domain is a deliberate way to relay for it.
	default:
		return u.keys == catalog.HostKeys && key == namelessClient
	}
}

// disguises returns the disguises that the access tables of the public services suggest.
func (c *checker) disguises() []disguise {
	all := []disguise{{clientName: namelessClient}}
	isSearched := map[[2]string]bool{}
	for _, service := range c.publicServices() {
		forgeable := slices.DeleteFunc(usesOf(service, catalog.Access), func(u use) bool {
			return u.keys != catalog.SenderKeys && u.keys != catalog.RecipientKeys && u.Restriction != heloAccess
		})
		if len(forgeable) == 0 || !c.relaysIfPermitted(c.tracer, service, forgeable) {
			continue // No entry can matter, so the tables need not be searched.
		}
		for _, u := range forgeable {
			id := [2]string{u.Restriction, u.Table}
			if !isSearched[id] {
				isSearched[id] = true
				all = append(all, c.disguisesIn(u)...)
			}
		}
	}
	senders := slices.DeleteFunc(slices.Clone(all), func(d disguise) bool { return d.sender == "" })
	greetings := slices.DeleteFunc(slices.Clone(all), func(d disguise) bool { return d.helo == "" })
	return slices.Concat(all, c.withExistingSenders(senders), combine(senders, greetings))
}

// disguisesIn returns the disguises for one use of an access table.
func (c *checker) disguisesIn(u use) []disguise {
	name := c.RaftTable(u.Table)
	table := builtInTable(u.Table)
	if name != "" {
		table = c.after(name)
	}
	if table == nil || table.Type == dict.TypeCIDR {
		return nil
	}

	permits := slices.DeleteFunc(slices.Clone(c.due.permits), func(e entry) bool { return e.table != name })
	perAction := map[string]int{}
	for e := range entriesOf(name, table) {
		if (e.isRule() || canBeForged(e.key, u)) && mayPermit(e.value) && perAction[effectOf(e.value)] < maxDisguises {
			perAction[effectOf(e.value)]++
			permits = append(permits, e)
		}
	}
	var disguises []disguise
	for _, e := range permits {
		if d := disguiseFor(e, u); d != (disguise{}) {
			d.table = name
			disguises = append(disguises, d)
		}
	}
	return disguises
}

// disguiseFor returns a disguise that an entry or a rule matches, or the zero value.
func disguiseFor(e entry, u use) disguise {
	key := e.key
	if e.isRule() {
		key = keyLikeRule(e.key)
	}
	switch {
	case key == "" || !canBeForged(key, u):
		return disguise{}
	case isNullSenderKey(key, u):
		return disguise{sender: "<>"}
	case u.keys == catalog.SenderKeys && strings.HasSuffix(key, "@"):
		return disguise{sender: key + outsideDomain}
	case u.keys == catalog.SenderKeys:
		return disguise{sender: sampleAddress(key)}
	case u.keys == catalog.RecipientKeys:
		return disguise{localPart: strings.TrimSuffix(key, "@")}
	default:
		_, name := splitAddress(sampleAddress(key))
		return disguise{helo: name}

	}
}

// withExistingSenders returns a disguise with a real address for each invented sender in a hosted domain, which Postfix may reject as
// unlisted.
func (c *checker) withExistingSenders(senders []disguise) []disguise {
	if len(senders) == 0 {
		return nil
	}
	existing := c.firstAddresses()
	var disguises []disguise
	for _, d := range senders {
		if localPart, domain := splitAddress(d.sender); localPart == anyLocalPart && existing[domain] != "" {
			d.sender = existing[domain]
			disguises = append(disguises, d)
		}
	}
	return disguises
}

// combine returns the first senders with each of the first HELO names.
func combine(senders, greetings []disguise) []disguise {
	var combined []disguise
	for _, d := range senders[:min(len(senders), maxCombined)] {
		for _, greeting := range greetings[:min(len(greetings), maxCombined)] {
			d.helo = greeting.helo
			combined = append(combined, d)
		}
	}
	return combined
}
