package services

// Anybody can forge a sender or a HELO name. So an entry such as "example.com OK" in a table of senders opens the relay, if Postfix
// reaches it before reject_unauth_destination. This file derives from each such entry a message that it would permit:
//
//  1. Find the access tables whose keys a stranger can forge, in the services where a permit would open the relay.
//  2. Sample their permitting entries, and invent a sender, HELO name or recipient that matches each.
//  3. Add variants with an existing sender, and with both a sender and a HELO name.
//
// A disguise is only a candidate. relay.go traces it, so a wrong one causes no false alarm.

import (
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/fsm"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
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
	suffix     string // of the outside recipient's domain, such as com

	table string // that has suggested the disguise; empty if main.cf has the table inline
}

// mailFrom returns the message that a stranger at an IP address sends to the outside.
func (d disguise) mailFrom(ip string) route.Mail {
	stranger := model.Strangers()[0]
	return route.Mail{
		Client: cmp.Or(d.clientName, stranger.Helo) + "[" + ip + "]",
		Helo:   cmp.Or(d.helo, stranger.Helo),
		From:   cmp.Or(d.sender, stranger.From),
		To:     cmp.Or(d.localPart, model.AnyLocalPart) + "@" + outsideLabel + "." + cmp.Or(d.suffix, "example"),
	}
}

func (d disguise) isCombined() bool {
	return d.sender != "" && d.helo != ""
}

// String returns the words that follow "any client", with a leading space.
func (d disguise) String() string {
	switch {
	case d.isCombined():
		return " that greets as " + findings.Shorten(d.helo) + " and gives the sender " + findings.Shorten(d.sender)
	case d.sender != "":
		return " that gives the sender " + findings.Shorten(d.sender)
	case d.helo != "":
		return " that greets as " + findings.Shorten(d.helo)
	case d.clientName != "":
		return " without a hostname"
	case d.suffix != "":
		return " that writes to any domain under ." + d.suffix
	case d.localPart != "":
		return " that writes to " + findings.Shorten(d.localPart) + " in any domain"
	default:
		return ""
	}
}

// canBeForged reports whether a stranger can make a fixed key match in one use of an access table.
func canBeForged(key string, u model.Use) bool {
	switch {
	case u.Keys == catalog.SenderKeys || u.Restriction == heloAccess:
		return true
	case u.Keys == catalog.RecipientKeys:
		return strings.HasSuffix(key, "@") // Permitting a whole address or domain is a deliberate way to relay for it.
	default:
		return u.Keys == catalog.HostKeys && key == namelessClient
	}
}

// disguises returns the disguises that the access tables of the public services suggest. askRelaying needs the combined ones last.
func (c *Checker) disguises() []disguise {
	all := []disguise{{clientName: namelessClient}}
	for _, u := range c.forgeableUses() {
		all = append(all, c.disguisesIn(u)...)
	}
	senders := slices.DeleteFunc(slices.Clone(all), func(d disguise) bool { return d.sender == "" })
	greetings := slices.DeleteFunc(slices.Clone(all), func(d disguise) bool { return d.helo == "" })
	return slices.Concat(all, c.withExistingSenders(senders), combine(senders, greetings))
}

// publicSuffixes are common names under which anybody can register a domain. A site may well own all of another, such as lan.
var publicSuffixes = strings.Fields(`com net org edu gov info biz io co me eu at au be br ca ch cn cz de dk es fi fr in it jp kr mx nl no nz
	pl pt ru se ua uk us za ac.uk co.uk org.uk co.jp co.nz co.za com.au com.br com.cn`)

// suffixDisguises returns a disguise for each public suffix that relay_domains matches as a whole, as after the typing error "example,com".
func (c *Checker) suffixDisguises() []disguise {
	var disguises []disguise
	c.Batch(func() {
		disguises = nil
		for _, suffix := range publicSuffixes {
			if class, _ := c.TracerAfter.Classify(outsideLabel + "." + suffix); class.Class == model.RelayDomains {
				disguises = append(disguises, disguise{suffix: suffix})
			}
		}
	})
	return disguises
}

// forgeableUses returns the access tables through which a forged name could open the relay, once for each restriction that uses them.
func (c *Checker) forgeableUses() []model.Use {
	var uses []model.Use
	for _, service := range c.publicServices() {
		forgeable := slices.DeleteFunc(usesOf(service, catalog.Access), func(u model.Use) bool { return !hasForgeableKeys(u) })
		if len(forgeable) == 0 || !c.relaysIfPermitted(c.TracerAfter, service, forgeable) {
			continue // No entry can matter, so the tables need not be searched.
		}
		for _, u := range forgeable {
			isSame := func(other model.Use) bool { return other.Restriction == u.Restriction && other.Table == u.Table }
			if !slices.ContainsFunc(uses, isSame) {
				uses = append(uses, u)
			}
		}
	}
	return uses
}

// hasForgeableKeys reports whether Postfix searches a table for something that the client says.
func hasForgeableKeys(u model.Use) bool {
	return u.Keys == catalog.SenderKeys || u.Keys == catalog.RecipientKeys || u.Restriction == heloAccess
}

func (c *Checker) disguisesIn(u model.Use) []disguise {
	name := c.RaftTable(u.Table)
	table := model.BuiltInTable(u.Table)
	if name != "" {
		table = c.After(name)
	}
	if table == nil || table.Type == dict.TypeCIDR {
		return nil
	}

	// The sample may miss the entries that are under review, so those are added.
	written := slices.DeleteFunc(slices.Clone(c.retest.permits), func(e model.Entry) bool { return e.Table != name })
	permits := slices.Concat(written, samplePermits(name, table, u))
	var disguises []disguise
	for _, e := range permits {
		if d := disguiseFor(e, u); d != (disguise{}) {
			d.table = name
			disguises = append(disguises, d)
		}
	}
	return disguises
}

// samplePermits returns the entries and rules of a table that may permit a stranger, up to maxDisguises for each action.
func samplePermits(name string, table *fsm.Table, u model.Use) []model.Entry {
	var permits []model.Entry
	perAction := map[string]int{}
	for e := range model.EntriesOf(name, table) {
		mayMatch := e.IsRule() || canBeForged(e.Key, u)
		if !mayMatch || !model.MayPermit(e.Value) {
			continue
		}
		action := model.EffectOf(e.Value)
		if perAction[action] < maxDisguises {
			perAction[action]++
			permits = append(permits, e)
		}
	}
	return permits
}

// disguiseFor returns a disguise that an entry or a rule matches, or the zero value.
func disguiseFor(e model.Entry, u model.Use) disguise {
	key := e.Key
	if e.IsRule() {
		key = keyLikeRule(e.Key)
	}
	switch {
	case key == "" || !canBeForged(key, u):
		return disguise{}
	case isNullSenderKey(key, u):
		return disguise{sender: "<>"}
	case u.Keys == catalog.SenderKeys && strings.HasSuffix(key, "@"):
		return disguise{sender: key + outsideDomain}
	case u.Keys == catalog.SenderKeys:
		return disguise{sender: model.SampleAddress(key)}
	case u.Keys == catalog.RecipientKeys:
		return disguise{localPart: strings.TrimSuffix(key, "@")}
	default:
		name := mailaddr.Domain(model.SampleAddress(key))
		return disguise{helo: name}
	}
}

// withExistingSenders returns a disguise with a real address for each invented sender in a hosted domain, which Postfix may reject as
// unlisted.
func (c *Checker) withExistingSenders(senders []disguise) []disguise {
	if len(senders) == 0 {
		return nil
	}
	existing := c.FirstAddresses()
	var disguises []disguise
	for _, d := range senders {
		if localPart, domain := mailaddr.Split(d.sender); localPart == model.AnyLocalPart && existing[domain] != "" {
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
