package helpdesk

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/check/review"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/site"
	"postraft/ops/route"
	"postraft/ops/service/auth"
)

// classTimeout limits the lookups that tell the address classes of domains.
const classTimeout = 5 * time.Second

// WithDomains calls use with the tables of the relays that host domains, as far as the caller may see them. The site is valid only during
// the call. Its edits take effect when they are passed to Batch.
//
// If no relay has Postfix, the tables of aliases and of recipients are guessed, and no class is known.
func (d *Desk) WithDomains(ctx context.Context, use func(domains.Site) error) error {
	// A class can depend on a table on another server, which may hang.
	ctx, cancel := context.WithTimeout(ctx, classTimeout)
	defer cancel()
	return d.withHostingRelay(ctx, func(found domains.Site, _ *hostingRelay) error { return use(found) })
}

// A hostingRelay stands for the relays that host the domains; see groupWithDomains.
type hostingRelay struct {
	*site.Member
	reader *site.Reader
}

// withHostingRelay is WithDomains without a time limit. The relay is nil if none has Postfix.
func (d *Desk) withHostingRelay(ctx context.Context, use func(domains.Site, *hostingRelay) error) error {
	if err := d.Require(auth.Authenticated, ""); err != nil {
		return err
	}
	state, err := d.node.State()
	if err != nil {
		return err
	}
	found := domains.Site{
		Tables:   map[string][]string{},
		Item:     d.Item,
		Writable: func(table string) bool { return d.CheckWritable(table) == nil },
		Classify: func(string) domains.Class { return domains.Unknown },
		NextHop:  func(string) string { return "" },
		Entries: func(name string) iter.Seq2[[]byte, []byte] {
			table, _ := state.Table(name)
			return d.node.OwnEntries(name, table.After(nil))
		},
	}
	for _, domain := range d.rights.Domains() {
		found.Granted = append(found.Granted, string(dict.Fold([]byte(domain))))
	}

	relays := d.relays.View(ctx)
	group := groupWithDomains(relays)
	if group == nil {
		d.guessDomainTables(&found, relays.Roles(state))
		return use(found, nil)
	}
	reader := relays.Open(ctx, group.Members...)
	defer reader.Close()
	d.readDomainTables(&found, state, group.Members[0])

	tracer := review.ViewerOf(d.Session).Tracer(group.Members[0].Setup, reader.Tracer())
	found.Classify = func(name string) domains.Class {
		var class domains.Class
		reader.Batch(func() {
			class = domains.Unknown // A batch may run more than once.
			if domain, known := tracer.Classify(name); known {
				class = domains.Class(domain.Class)
			}
		})
		return class
	}
	found.NextHop = func(name string) string {
		var transport string
		reader.Batch(func() { transport = transportOf(tracer, name) })
		return transport
	}
	return use(found, &hostingRelay{Member: group.Members[0], reader: reader})
}

// transportOf returns the transport and the next hop for those addresses of a domain that have no entry of their own, or "".
func transportOf(tracer route.Tracer, domain string) string {
	lookUp := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		if strings.Contains(query.Key, "@") {
			return route.Answer{}, nil
		}
		return lookUp(query)
	}
	destinations := tracer.Destinations("any.user@" + domain)
	if len(destinations) != 1 {
		return ""
	}
	return destinations[0].Transport
}

// groupWithDomains returns the first of the groups that have the most raft tables for domains and their addresses, or nil if there are no
// relays.
func groupWithDomains(relays *site.View) *site.Group {
	count := func(group *site.Group) int {
		tables := 0
		for _, parameter := range domains.Parameters() {
			tables += len(tablesWithEntries(group.Members[0], parameter))
		}
		return tables
	}
	if len(relays.Groups) == 0 {
		return nil
	}
	return slices.MaxFunc(relays.Groups, func(a, b *site.Group) int { return cmp.Compare(count(a), count(b)) })
}

// tablesWithEntries returns the raft tables of a parameter, without its last table. That must stay empty, because other relays do not use it.
func tablesWithEntries(instance *site.Member, parameter string) []string {
	return slices.DeleteFunc(instance.RaftTablesOf(parameter), stale.IsLastTable)
}

// readDomainTables sets the fields of a site that come from main.cf.
func (d *Desk) readDomainTables(found *domains.Site, state *fsm.State, instance *site.Member) {
	for _, parameter := range domains.Parameters() {
		for _, name := range tablesWithEntries(instance, parameter) {
			table, exists := state.Table(name)
			if exists && table.Type == dict.TypeHash && d.rights.CanSeeTable(name) {
				found.Tables[parameter] = append(found.Tables[parameter], name)
			}
		}
	}
	for _, class := range catalog.AddressClasses() {
		for _, word := range instance.Domains[class] {
			if mailaddr.IsDomain(word) && (!d.rights.IsRestricted() || slices.Contains(found.Granted, word)) {
				found.Configured = append(found.Configured, word)
			}
		}
	}
}

// guessDomainTables sets the tables of a site from their content. By default, Postfix finds alias domains in virtual_alias_maps.
func (d *Desk) guessDomainTables(found *domains.Site, roles *site.Roles) {
	for _, name := range d.TableNames() {
		use := roles.Of(name)
		switch {
		case use.Values == catalog.AddressList:
			found.Tables[domains.AliasMaps] = append(found.Tables[domains.AliasMaps], name)
		case use.Role == catalog.Recipients && use.Values == catalog.Ignored:
			found.Tables[domains.RelayRecipientMaps] = append(found.Tables[domains.RelayRecipientMaps], name)
		}
	}
	found.Tables[string(domains.Alias)] = found.Tables[domains.AliasMaps]
}
