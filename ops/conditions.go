package ops

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"postraft/fsm"
)

// etag returns the ETag of an entry. It is empty if the entry does not exist.
func etag(value []byte) string {
	if value == nil {
		return ""
	}
	return strconv.Quote(string(fsm.IfValue(value)))
}

var listItem = regexp.MustCompile(`(W/)?"[^"]*"|[^\s,]+`)

// condition returns what the headers If-Match and If-None-Match ask for (RFC 9110, 13.1), or nil if the request has neither.
// The function takes the present ETag, with or without quotes. An empty ETag means that the entry or table does not exist.
func (c *call) condition() func(etag string) bool {
	list := func(name string) []string {
		return listItem.FindAllString(strings.Join(c.Header.Values(name), ","), -1)
	}
	match, none := list("If-Match"), list("If-None-Match")
	if match == nil && none == nil {
		return nil
	}
	return func(etag string) bool {
		etag = strings.Trim(etag, `"`)
		strong := func(item string) bool { return etag != "" && (item == "*" || strings.Trim(item, `"`) == etag) }
		weak := func(item string) bool { return strong(strings.TrimPrefix(item, "W/")) }
		return (match == nil || slices.ContainsFunc(match, strong)) && !slices.ContainsFunc(none, weak)
	}
}

// setTableETag gives the reply the ETag of a version of the table. Somebody else may have changed the table since.
func (c *call) setTableETag(version uint64) {
	if t, _ := c.node.FSM().History().At(c.node.FSM().State(), c.table, version); t != nil {
		c.w.Header().Set("ETag", strconv.Quote(c.node.Part(c.table, t).Digest().String()))
	}
}
