package source

import (
	"context"
	"errors"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"postraft/dict/internal/database/copyfill"
	"postraft/dict/internal/database/queryshape"
)

// An sqlTable implements serverTable for MySQL and PostgreSQL. Its statements end with ctx.
type sqlTable struct {
	ctx     context.Context
	file    *file
	session sqlSession
	shape   queryshape.Shape
}

func (t *sqlTable) query(text string, take rowFunc) error {
	defer t.file.received.Add(1)
	return t.session.readRows(t.ctx, text, func(row [][]byte) error {
		t.file.received.Add(1)
		return take(row)
	})
}

// plan implements serverTable. A view is read like a table, because the key cannot reach its definition.
func (t *sqlTable) plan() (queryshape.Plan, error) {
	catalog, err := t.readCatalog()
	if err != nil {
		return queryshape.Plan{}, err
	}
	return t.shape.PlanSQL(catalog), nil
}

// readRows implements serverTable.
func (t *sqlTable) readRows(table string, columns []string, add func(iter.Seq2[int, []byte]) error) (doubt string, err error) {
	return "", t.query("SELECT "+strings.Join(columns, ", ")+" FROM "+table, func(row [][]byte) error { return add(slices.All(row)) })
}

// patternDoubt implements serverTable.
func (t *sqlTable) patternDoubt(plan queryshape.Plan, tables map[string]*copyfill.Rows) (string, error) {
	for _, pattern := range t.shape.Patterns {
		canMatch, err := t.canMatch(pattern, plan, tables)
		if canMatch || err != nil {
			return queryshape.PatternDoubt, err
		}
	}
	return "", nil
}

// canMatch reports whether a pattern condition can find a row for some key.
func (t *sqlTable) canMatch(pattern queryshape.Pattern, plan queryshape.Plan, tables map[string]*copyfill.Rows) (bool, error) {
	if pattern.WithoutKey != "" {
		values, err := t.session.lookUp(t.ctx, pattern.WithoutKey)
		return len(values) > 0, err
	}
	hasColumns := false
	for table, column := range plan.Columns {
		if !slices.Contains(pattern.Columns, strings.ToLower(strings.Trim(column, "`\""))) {
			continue
		}
		if tables[table].HasValueIn(column) {
			return true, nil
		}
		hasColumns = true
	}
	return !hasColumns, nil
}

// harmlessKey matches a key that needs no quoting, wherever the query puts it.
var harmlessKey = regexp.MustCompile(`^[\w.@+-]*$`)

// values implements serverTable. Keys come from the database, so one that cannot be quoted safely is never sent.
func (t *sqlTable) values(key string) ([]string, error) {
	isQuoteUnclear := len(t.shape.Quotes) > 1 && t.shape.QuoteOfEach == "" && strings.ContainsAny(key, t.shape.Quotes)
	if strings.Contains(key, `\`) || isQuoteUnclear || t.shape.HasBareKey && !harmlessKey.MatchString(key) {
		return nil, errKeyFails
	}
	template, err := t.file.keyQuery()
	if err != nil {
		return nil, err
	}
	query, err := expandQuoted(template, key, key, t.newEscaper())
	if err != nil || query == nil {
		return nil, err // Postfix does not ask for a key that lacks a part.
	}

	values, err := t.session.lookUp(t.ctx, string(query))
	t.file.received.Add(1)
	if errors.Is(err, errKeyFails) || isCausedByKey(err) {
		return nil, errKeyFails
	}
	if err != nil {
		// The server's message may quote the query.
		return nil, errors.New("look up a key: " + strings.ReplaceAll(err.Error(), key, "(key)"))
	}
	return values, nil
}

// newEscaper returns a function that escapes a part of a key for one placeholder after the other, by doubling the quote that encloses
// it. Where that quote is not known, it doubles each one that the query uses.
func (t *sqlTable) newEscaper() func(part string) string {
	remaining := t.shape.QuoteOfEach
	return func(part string) string {
		quotes := t.shape.Quotes
		if remaining != "" {
			quotes, remaining = remaining[:1], remaining[1:]
		}
		for quote := range strings.SplitSeq(quotes, "") {
			part = strings.ReplaceAll(part, quote, quote+quote)
		}
		return part
	}
}

// isCausedByKey reports whether a server has refused a query because of the values that it met: too many rows for a subquery, a value of
// the wrong type or character set, or an exception in a function. Any other error says that the server is in trouble.
func isCausedByKey(err error) bool {
	const erMixOfCollations, erMixOf3Collations, erMixOfManyCollations, erInvalidString = 1267, 1270, 1271, 1300
	if isMySQLError(err, erMixOfCollations, erMixOf3Collations, erMixOfManyCollations, erInvalidString) {
		return true
	}
	var state string
	if refusal, ok := errors.AsType[*mysql.MySQLError](err); ok {
		state = string(refusal.SQLState[:])
	}
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		state = refusal.Code
	}
	return slices.ContainsFunc([]string{"21", "22", "45", "P0"}, func(class string) bool { return strings.HasPrefix(state, class) })
}
