package apiv1

// This file evaluates the headers If-Match and If-None-Match. With them, a client avoids downloading what it already has, and overwriting
// a change that it has not seen.

import (
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"postraft/ops/api"
	"postraft/ops/server/gate"
)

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
	return p.ifMatchHolds(current) && p.ifNoneMatchHolds(current)
}

// holdsForTable is like holdsFor, for a change of the table with the given digest. A change concerns the entries,
// so it does not matter in which representation the client has seen them.
func (p precondition) holdsForTable(digest string) bool {
	var onDigests precondition
	for _, etag := range p.ifMatch {
		onDigests.ifMatch = append(onDigests.ifMatch, digestOfETag(etag))
	}
	for _, etag := range p.ifNoneMatch {
		onDigests.ifNoneMatch = append(onDigests.ifNoneMatch, digestOfETag(etag))
	}
	return onDigests.holdsFor(digest)
}

func (p precondition) ifMatchHolds(current string) bool {
	return len(p.ifMatch) == 0 || slices.ContainsFunc(p.ifMatch, func(etag string) bool {
		return etagMatches(etag, current)
	})
}

func (p precondition) ifNoneMatchHolds(current string) bool {
	return !slices.ContainsFunc(p.ifNoneMatch, func(etag string) bool {
		return etagMatches(strings.TrimPrefix(etag, "W/"), current)
	})
}

// etagMatches compares an element of a header with the current ETag. A weak ETag never matches.
func etagMatches(etag, current string) bool {
	current = strings.Trim(current, `"`)
	return current != "" && (etag == "*" || strings.Trim(etag, `"`) == current)
}

// answerConditional evaluates the precondition of a read against the ETag header of its reply. If the client already
// has that representation, it sends the status 304 and reports that the request is answered.
func answerConditional(r *gate.Request) (answered bool, err error) {
	condition, _ := preconditionOf(r)
	header := r.Writer.Header()
	etag := header.Get("ETag")
	if !condition.ifMatchHolds(etag) {
		header.Del("ETag") // It does not describe the error reply.
		return false, api.Errorf(api.Changed, "the current ETag is %s, which If-Match does not list", etag)
	}
	if condition.ifNoneMatchHolds(etag) {
		return false, nil
	}
	header.Set(api.IndexHeader, strconv.FormatUint(r.Session.AppliedIndex(), 10))
	r.Writer.WriteHeader(http.StatusNotModified)
	return true, nil
}

// writeResource answers a read with JSON, subject to its precondition. Unless the handler has set an ETag, that is
// derived from the JSON.
func writeResource[T any](r *gate.Request, resource T) error {
	header := r.Writer.Header()
	if header.Get("ETag") == "" {
		header.Set("ETag", strconv.Quote(hashJSON(resource)))
	}
	answered, err := answerConditional(r)
	if answered || err != nil {
		return err
	}
	writeJSON(r, resource)
	return nil
}
