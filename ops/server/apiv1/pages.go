package apiv1

// A long list is sent in pages. Each page but the last has a Link header as in RFC 8288, which repeats the request with the parameter
// "after" set to the end of that page:
//
//	Link: </v1/tables/virtual/entries?after=bob%40example.com>; rel="next"
//
// A reverse proxy that serves the API below a path names that path in X-Forwarded-Prefix, and the link then begins with it.

import (
	"fmt"
	"net/http"
	"path"
	"strings"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/server/gate"
)

// plainPathCharacters are the slash and the unreserved characters of RFC 3986.
const plainPathCharacters = "/abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~"

func linkToNextPage(r *gate.Request, after string) {
	query := r.URL.Query()
	query.Set("after", after)
	target := forwardedPrefix(r.Header) + r.URL.EscapedPath() + "?" + query.Encode()
	r.Writer.Header().Set("Link", fmt.Sprintf(`<%s>; rel="next"`, target))
}

// forwardedPrefix returns the path that a reverse proxy has removed from a request, such as "/postraft", or "" if there is none.
//
// A script sends its token to the URL in a link. So the header is ignored unless it has one plain path: "//host" or "/.." could lead elsewhere.
func forwardedPrefix(header http.Header) string {
	values := header.Values("X-Forwarded-Prefix")
	if len(values) != 1 {
		return ""
	}
	prefix := strings.TrimSuffix(values[0], "/")
	isCanonical := path.IsAbs(prefix) && prefix != "/" && path.Clean(prefix) == prefix
	if !isCanonical || strings.Trim(prefix, plainPathCharacters) != "" {
		return ""
	}
	return prefix
}

// afterEntry returns the value of "after" that continues a table after an entry.
func afterEntry(entry fsm.Entry) string {
	key := fsm.ToBytes(entry.Key, entry.KeyBase64)
	if len(key) == 0 {
		// An empty parameter would start the table again. No key has a NUL byte, so this value skips only the empty key.
		return "\x00"
	}
	return string(key)
}

// changeCursorFormat is the format of "after" in the history. One change can have more records than a page, so the value has the raft
// index of the last change, and how many of its records have been sent. Newer changes do not move that position.
const changeCursorFormat = "%d.%d"

// pageOfChanges returns up to limit of the records, which are ordered newest first, and links to the rest. A limit of 0 means all.
func pageOfChanges(r *gate.Request, records []fsm.TableRecord, limit uint64) ([]fsm.TableRecord, error) {
	start, err := firstChangeAfter(records, r.Query("after"))
	if err != nil {
		return nil, err
	}
	if limit == 0 || limit >= uint64(len(records)-start) {
		return records[start:], nil
	}

	end := start + int(limit)
	lastIndex := records[end-1].Index
	sent := 0
	for _, record := range records[:end] {
		if record.Index == lastIndex {
			sent++
		}
	}
	linkToNextPage(r, fmt.Sprintf(changeCursorFormat, lastIndex, sent))
	return records[start:end], nil
}

// firstChangeAfter returns the position of the first record that the pages up to a cursor have not had.
func firstChangeAfter(records []fsm.TableRecord, cursor string) (int, error) {
	if cursor == "" {
		return 0, nil
	}
	var lastIndex, sent uint64
	if _, err := fmt.Sscanf(cursor, changeCursorFormat, &lastIndex, &sent); err != nil {
		return 0, api.Errorf(api.Usage, "after: want the value in the Link header of the previous page")
	}
	for position, record := range records {
		if record.Index > lastIndex {
			continue
		}
		if record.Index < lastIndex || sent == 0 {
			return position, nil
		}
		sent--
	}
	return len(records), nil
}
