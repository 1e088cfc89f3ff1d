package helpdesk

import (
	"cmp"
	"context"
	"slices"

	"postraft/dict"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
)

// A UsualAlias says what the relays do with an address while one of its entries has no temporary value.
type UsualAlias struct {
	// Values has the list of recipients for each group of relays. That is the address itself if it is no alias there. Values is
	// empty if no relay uses the table for aliases.
	Values []string

	// IsUnknown is true if a relay's answer comes from a table that cannot be read, or that the caller may not see.
	IsUnknown bool

	// IsShadowed is true if no relay gets as far as the entry, because an earlier table has the address.
	IsShadowed bool
}

// UsualAlias looks up a folded key in all tables of aliases, including those outside postraft. It ignores the temporary value that
// the key has in table.
func (d *Desk) UsualAlias(ctx context.Context, table string, key []byte) (UsualAlias, error) {
	if err := d.RequireKey(table, key); err != nil {
		return UsualAlias{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, classTimeout)
	defer cancel()
	relays := d.relays.View(ctx)

	var usual UsualAlias
	isReached := false
	for _, group := range relays.Groups {
		position := slices.IndexFunc(group.Uses[table], func(use catalog.Use) bool {
			return use.Parameter == domains.AliasMaps || use.Parameter == "alias_maps"
		})
		if position < 0 {
			continue
		}
		query := aliasQuery{parameter: group.Uses[table][position].Parameter, table: table, key: string(key)}
		answer := d.lookUpAlias(relays.Open(ctx, group.Members...), group.Members[0].Setup, query)
		usual.Values = append(usual.Values, answer.recipients)
		usual.IsUnknown = usual.IsUnknown || !answer.isKnown
		isReached = isReached || answer.isReached
	}
	usual.IsShadowed = len(usual.Values) > 0 && !isReached
	return usual, nil
}

// An aliasQuery asks for a key in the tables of a parameter, without the temporary value that it has in one raft table.
type aliasQuery struct {
	parameter string
	table     string
	key       string
}

type aliasAnswer struct {
	recipients string
	isKnown    bool
	isReached  bool // Postfix has looked up the key in the query's table
}

// lookUpAlias answers a query for one group of relays, and closes its reader.
func (d *Desk) lookUpAlias(reader *site.Reader, setup mta.Setup, query aliasQuery) aliasAnswer {
	defer reader.Close()
	var answer aliasAnswer
	tracer := d.tracerAt(setup, d.newTracer(setup, reader), func(table, key string, stored dict.Item) []byte {
		if table != query.table || key != query.key {
			return stored.Current().Value
		}
		answer.isReached = true
		return stored.Permanent.Value
	})
	reader.Batch(func() {
		answer.isReached = false // A batch may run more than once.
		answer.recipients, answer.isKnown = tracer.Alias(query.parameter, query.key)
	})
	answer.recipients = cmp.Or(answer.recipients, query.key)
	return answer
}
