package gate

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"postraft/dict/base/spelling"
	"postraft/ops/api"
)

// A server that ignores ?dry-run makes the very change that the caller wanted to avoid. So a changing request with a misspelt parameter
// is refused. Any other unknown parameter only gets a warning: a proxy may add its own, and a newer client may send one.

// maxNamedParameters limits the warnings of one reply.
const maxNamedParameters = 5

// knownParameters are the query parameters of all endpoints, in both versions of the API.
var knownParameters = strings.Fields(`dry_run force merge address after all annotated by client columns config_dir consistent dates digest
	do duplicates encoding exact except expand_restores explain fingerprint format from have header helo index keep_modified key limit
	local login max_change may_be_empty name no_caches no_utf8 notes on prefix report separator service since table temporary text type
	utf8 value version wait_index way`)

// IsKnownParameter reports whether some endpoint of the API reads a query parameter.
func IsKnownParameter(name string) bool {
	return slices.Contains(knownParameters, name)
}

// checkParameters returns the warnings about the query of a request to the API, or its refusal.
func checkParameters(r *Request) ([]api.Warning, error) {
	if !strings.HasPrefix(r.URL.Path, "/v1/") {
		return nil, nil
	}
	var warnings []api.Warning
	parsed := r.URL.Query()
	// Package url drops a malformed pair silently, so the names come from the raw query.
	for pair := range strings.FieldsFuncSeq(r.URL.RawQuery, func(c rune) bool { return c == '&' || c == ';' }) {
		name, _, _ := strings.Cut(pair, "=")
		if unescaped, err := url.QueryUnescape(name); err == nil {
			name = unescaped
		}
		if IsKnownParameter(name) && parsed.Has(name) {
			continue
		}
		// A CSV import with an unescaped "separator=;" works, because the separator is detected.
		if meant := intendedParameter(name); meant != "" && !r.IsRead() && name != "separator" {
			return nil, api.Errorf(api.Usage, "the query parameter %+.40q is misspelt or malformed", name).
				AdviseUnchanged("write it as %s, and separate parameters with &", meant)
		}
		if len(warnings) < maxNamedParameters {
			text := fmt.Sprintf("the query parameter %+.40q is unknown or malformed, and was ignored", name)
			warnings = append(warnings, api.Warning{Kind: api.WarnUnknownParameter, Text: text})
		}
	}
	return warnings, nil
}

// intendedParameter returns the known parameter of which a name is a misspelling, or "".
func intendedParameter(name string) string {
	// Among shorter words, one letter makes another word.
	const minLengthForTypos = 4

	typed := lettersOf(name)
	if strings.HasPrefix(typed, "dry") || strings.HasSuffix(typed, "dryrun") {
		return "dry_run"
	}
	for _, known := range knownParameters {
		wanted := lettersOf(known)
		if typed == wanted || typed == wanted+"s" || len(wanted) >= minLengthForTypos && spelling.Distance(typed, wanted, 2) == 1 {
			return known
		}
	}
	return ""
}

// lettersOf returns a name in lower case and without punctuation, so that dry-run, dryRun and dry_run[] are the same.
func lettersOf(name string) string {
	return strings.Map(func(c rune) rune {
		if 'a' <= c && c <= 'z' || '0' <= c && c <= '9' {
			return c
		}
		return -1
	}, strings.ToLower(name))
}
