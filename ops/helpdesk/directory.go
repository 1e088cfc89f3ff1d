package helpdesk

import (
	"context"
	"iter"
	"slices"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/check/review"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/helpdesk/listing"
	"postraft/ops/helpdesk/people"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// peopleTimeout limits all lookups of one people.Directory.
const peopleTimeout = 20 * time.Second

// WithPeople is WithDomains for the view by person. If ctx ends during a search, it returns an error, and what use has found is incomplete.
func (d *Desk) WithPeople(ctx context.Context, use func(*people.Directory) error) error {
	return d.withPeopleWithin(ctx, peopleTimeout, use)
}

// withPeopleWithin is WithPeople with a time limit for the lookups on the relays. Those fail afterwards, but the search continues in the
// raft tables.
func (d *Desk) withPeopleWithin(ctx context.Context, lookupTime time.Duration, use func(*people.Directory) error) error {
	forLookups, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	return d.withHostingRelay(forLookups, func(found domains.Site, relay *hostingRelay) error {
		directory := d.newDirectory(forLookups, found)
		directory.DoneCh = ctx.Done()
		if relay != nil {
			d.connect(directory, relay)
		}
		err := use(directory)
		if directory.WasInterrupted() {
			return api.Errorf(api.Retry, "the request ended while the aliases were being searched: %v", context.Cause(ctx))
		}
		return err
	})
}

// newDirectory returns a directory that knows only the raft tables.
func (d *Desk) newDirectory(ctx context.Context, found domains.Site) *people.Directory {
	state := d.node.FSM().State()
	relays := d.relays.View(ctx)
	departures := newDepartureFinder(d)
	directory := &people.Directory{
		Site:       found,
		Uses:       map[string][]catalog.Use{},
		Delimiters: "+",
		Batch:      func(work func()) { work() },
		PastDeparture: func(alias api.Place) *people.PastDeparture {
			return departures.find(ctx, alias)
		},
		EarlierItems: d.earlierItems,
		Size: func(table string) int {
			info, _ := state.TableInfo(table)
			return info.Entries
		},
		Containing: func(table, text string) iter.Seq2[[]byte, dict.Item] {
			selection, err := d.Select(table, listing.Filter{Text: text})
			if err != nil {
				return noItems
			}
			return selection.Items()
		},
		WithPrefix: func(table, text string) iter.Seq2[[]byte, dict.Item] {
			items, err := d.node.Items(table, []byte(text))
			if err != nil {
				return noItems
			}
			return items
		},
	}
	for _, table := range state.Tables() {
		// A table that only holds passwords has no aliases that the caller could miss.
		hasOtherUse := slices.ContainsFunc(catalog.Users(relays.Uses(table.Name)), func(user string) bool { return !conf.ReadsPasswords(user) })
		if !d.rights.CanSeeTable(table.Name) && hasOtherUse && table.Type == dict.TypeHash {
			directory.HasHiddenTables = true
		}
	}
	roles := relays.Roles(state)
	for _, table := range d.TableNames() {
		if d.TypeOf(table) != dict.TypeHash {
			continue
		}
		directory.Uses[table] = relays.Uses(table)
		if roles.Of(table).HoldsRecipientLists() && (roles.IsConfigured(table) || !d.Settings(table).IsCache()) {
			directory.ListTables = append(directory.ListTables, table)
		}
	}
	return directory
}

// noItems stands in for a table that has just been dropped.
func noItems(func([]byte, dict.Item) bool) {}

// connect lets a directory trace mail on a relay.
func (d *Desk) connect(directory *people.Directory, relay *hostingRelay) {
	stored := d.newTracer(relay.Setup, relay.reader)
	directory.Tracer = func(version people.Version) route.Tracer { return d.tracerAt(relay.Setup, stored, version) }
	directory.Batch = relay.reader.Batch
	directory.Delimiters = relay.Config.Value("recipient_delimiter")
	for _, domain := range slices.Concat(relay.Domains["myorigin"], relay.Domains[string(domains.Local)]) {
		if directory.Classify(domain) == domains.Local {
			directory.LocalDomain = string(dict.Fold([]byte(domain)))
			break
		}
	}

	d.connectOutsideTables(directory, relay)
}

func (d *Desk) newTracer(setup mta.Setup, reader *site.Reader) route.Tracer {
	return review.ViewerOf(d.Session).Tracer(setup, reader.Tracer()).WithListCache()
}

// tracerAt returns a tracer that sees another version of the hash tables. It reads the table behind a mirror, which may lag.
func (d *Desk) tracerAt(setup mta.Setup, tracer route.Tracer, version people.Version) route.Tracer {
	state := d.node.FSM().State()
	lookUpOther := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		name := setup.RaftTableBehind(query.Table)
		table, exists := state.Table(name)
		if !exists || table.Type != dict.TypeHash || dict.IsReserved(name) {
			return lookUpOther(query)
		}
		key := d.FoldKey(name, []byte(query.Key))
		value := version(name, string(key), table.Item(key))
		return route.Answer{Found: value != nil, Value: string(value)}, nil
	}
	return tracer
}
