package sqltable

// This file runs Postfix's query for one key. The keys come from the rows of the database, where a customer may have typed anything. So a
// key is sent only if it is certain how to quote it.

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/tablecf"
)

// Values implements conn.TableReader.
func (r *Reader) Values(ctx context.Context, shape queryshape.Shape, key string) ([]string, error) {
	if !canQuote(shape, key) {
		return nil, conn.ErrKeyFails
	}
	query, err := tablecf.ExpandQuery(r.Lookup, key, newEscaper(shape))
	if err != nil {
		return nil, err
	}
	if query == nil {
		return nil, nil // Postfix does not ask for a key that lacks a part.
	}

	values, err := r.Querier.Values(ctx, string(query))
	r.Work.Received.Add(1)
	if err != nil {
		return nil, withoutKey(err, key)
	}
	return values, nil
}

// harmlessKey matches a key that needs no quoting, wherever the query puts it.
var harmlessKey = regexp.MustCompile(`^[\w.@+-]*$`)

// canQuote reports whether a key can be put into a query safely.
func canQuote(shape queryshape.Shape, key string) bool {
	if strings.Contains(key, `\`) {
		return false // Its meaning depends on the server's settings.
	}
	if shape.HasBareKey && !harmlessKey.MatchString(key) {
		return false
	}
	isQuoteUnclear := len(shape.Quotes) > 1 && shape.QuoteOfEach == ""
	return !isQuoteUnclear || !strings.ContainsAny(key, shape.Quotes)
}

// newEscaper returns a function that escapes a part of a key for one placeholder after the other, by doubling the quote that encloses
// it. Where that quote is not known, it doubles each one that the query uses.
func newEscaper(shape queryshape.Shape) func(part string) string {
	remaining := shape.QuoteOfEach
	return func(part string) string {
		quotes := shape.Quotes
		if remaining != "" {
			quotes = remaining[:1]
			remaining = remaining[1:]
		}
		for quote := range strings.SplitSeq(quotes, "") {
			part = strings.ReplaceAll(part, quote, quote+quote)
		}
		return part
	}
}

// withoutKey returns an error that may be logged. The server's message may quote the query, and with it somebody's address.
func withoutKey(err error, key string) error {
	if errors.Is(err, conn.ErrKeyFails) {
		return conn.ErrKeyFails
	}
	redacted := errors.New("look up a key: " + strings.ReplaceAll(err.Error(), key, "(key)"))
	for _, kind := range []error{dberr.ErrWrites, conn.ErrNoPrivilege} {
		if errors.Is(err, kind) {
			return dberr.WithKind(kind, redacted)
		}
	}
	return redacted
}
