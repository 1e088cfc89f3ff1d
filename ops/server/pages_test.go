package server

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"postraft/ops/opstest"
)

var nextLink = regexp.MustCompile(`^<(/v1/[^>]+)>; rel="next"$`)

// readPages follows the Link headers from a path, and returns the items of all pages. It calls between before each further request.
func (r *remote) readPages(path string, between func()) (items []string, pages int) {
	r.t.Helper()
	const maxPages = 50
	for pages < maxPages {
		status, reply, header := r.do("GET", path, "")
		var page struct{ Entries []json.RawMessage }
		if strings.HasPrefix(reply, "[") {
			reply = `{"entries":` + reply + "}"
		}
		if err := json.Unmarshal([]byte(reply), &page); err != nil || status != 200 {
			r.t.Fatalf("%s: %d %s", path, status, reply)
		}
		pages++
		for _, item := range page.Entries {
			items = append(items, string(item))
		}
		link := nextLink.FindStringSubmatch(header.Get("Link"))
		if link == nil {
			break
		}
		path = link[1]
		between()
	}
	return items, pages
}

// TestAPI_NextPage ensures that the Link headers lead through each list once, and end with its last item, even while changes arrive.
func TestAPI_NextPage(t *testing.T) {
	t.Parallel()
	r := serveLocal(t, opstest.NewNode(t, nil), nil).raw(t)
	r.wants(200, "", "PUT", "/v1/tables/other", "k v\n")
	r.wants(200, "", "PUT", "/v1/tables/paged?no_utf8", "a+b@x hit\na&c>d hit\nb\xff hit\n")
	r.wants(200, "", "POST", "/v1/batch", `{"changes": [{"table": "paged", "key": "a;1", "value": "hit"},
		{"table": "paged", "key": "c", "value": "hit"}, {"table": "paged", "key": "d", "value": "hit"}]}`)
	writes := 0
	write := func() {
		writes++
		r.put("other", "k", fmt.Sprint(writes))
	}

	for _, list := range []string{"/v1/history?", "/v1/tables/paged/entries?", "/v1/tables/paged/entries?prefix=a&", "/v1/find?text=hit&"} {
		for _, limit := range []int{1, 2, 3} {
			want, _ := r.readPages(list, func() { t.Errorf("%s is complete, but has a link", list) })
			got, pages := r.readPages(fmt.Sprintf("%slimit=%d", list, limit), write)
			if len(want) < 3 || !slices.Equal(got, want) || pages != (len(want)+limit-1)/limit {
				t.Errorf("%slimit=%d has %d pages with\n%q, want\n%q", list, limit, pages, got, want)
			}
		}
	}
	r.wants(400, "Link header", "GET", "/v1/history?after=x", "")
}
