package apiv1

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
)

// defaultPageSize is the number of entries in a page if the request has no limit.
const defaultPageSize = 100

// pageSize returns the query parameter "limit", reduced to api.MaxPageSize.
func pageSize(r *gate.Request) (int, error) {
	text := r.Query("limit")
	if text == "" {
		return defaultPageSize, nil
	}
	limit, err := strconv.Atoi(text)
	if err != nil || limit < 1 {
		return 0, api.Errorf(api.Usage, "limit: want a number from 1 to %d", api.MaxPageSize)
	}
	return min(limit, api.MaxPageSize), nil
}

// requiredNumber returns a query parameter that must be a non-negative integer.
func requiredNumber(r *gate.Request, name string) (uint64, error) {
	number, err := strconv.ParseUint(r.Query(name), 10, 64)
	if err != nil {
		return 0, api.Errorf(api.Usage, "%s: want a number", name)
	}
	return number, nil
}

// optionalNumber is like requiredNumber, but returns 0 if the parameter is missing or empty.
func optionalNumber(r *gate.Request, name string) (uint64, error) {
	if r.Query(name) == "" {
		return 0, nil
	}
	return requiredNumber(r, name)
}

// rejectDryRun is for endpoints without a preview. Ignoring the parameter would make a change that the caller
// did not want.
func rejectDryRun(r *gate.Request) error {
	if r.Flag("dry_run") {
		return api.Errorf(api.Usage, "%s does not support dry_run", r.URL.Path).Advise("nothing was changed")
	}
	return nil
}

// etagListItem matches one element of a list of ETags. It also accepts an ETag without quotes, which is easy
// to produce in a shell script.
var etagListItem = regexp.MustCompile(`(W/)?"[^"]*"|[^\s,]+`)

// A precondition holds the ETags in the headers If-Match and If-None-Match; see RFC 9110, section 13.1.
type precondition struct {
	ifMatch     []string
	ifNoneMatch []string
}

// preconditionOf returns the precondition of a request. ok is false if it has neither header.
func preconditionOf(r *gate.Request) (p precondition, ok bool) {
	p = precondition{
		ifMatch:     parseETagList(r.Header.Values("If-Match")),
		ifNoneMatch: parseETagList(r.Header.Values("If-None-Match")),
	}
	return p, len(p.ifMatch) > 0 || len(p.ifNoneMatch) > 0
}

func parseETagList(headers []string) []string {
	return etagListItem.FindAllString(strings.Join(headers, ","), -1)
}

// holdsFor reports whether the precondition holds for a resource with the current ETag, which may lack its
// quotes. An empty ETag means that the resource does not exist.
func (p precondition) holdsFor(current string) bool {
	current = strings.Trim(current, `"`)
	matchesStrongly := func(etag string) bool {
		return current != "" && (etag == "*" || strings.Trim(etag, `"`) == current)
	}
	matchesWeakly := func(etag string) bool {
		return matchesStrongly(strings.TrimPrefix(etag, "W/"))
	}

	if len(p.ifMatch) > 0 && !slices.ContainsFunc(p.ifMatch, matchesStrongly) {
		return false
	}
	return !slices.ContainsFunc(p.ifNoneMatch, matchesWeakly)
}
