package ops

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
)

// maxSkipped is how many unread bytes of a body the server skips, to keep the connection after an error.
const maxSkipped = 64 << 10

// writeProblem sends an error as RFC 9457 wants it.
func (c *call) writeProblem(e *Error) {
	status, h := e.status(), c.w.Header()
	h.Set("Content-Type", "application/problem+json")
	if e.Kind == NoToken {
		challenge := `Bearer realm="postraft"` // RFC 6750
		if tokenOf(c.Request) != "" {
			challenge += `, error="invalid_token"`
		}
		h.Set("WWW-Authenticate", challenge)
	}
	if stranger := e.Kind == Denied && c.token == nil; stranger || !c.canSkipBody() {
		h.Set("Connection", "close")
	}
	c.w.WriteHeader(status)
	json.NewEncoder(c.w).Encode(struct {
		Title  string `json:"title"`
		Status int    `json:"status"`
		*Error
	}{http.StatusText(status), status, e})
}

// canSkipBody reports whether the body was read, or is short and on its way. To keep a connection, package http reads the rest of
// the body before it replies.
func (c *call) canSkipBody() bool {
	if body, ok := c.Body.(*timeLimit); ok && body.err != nil {
		return body.err == io.EOF
	}
	return 0 <= c.ContentLength && c.ContentLength <= maxSkipped && c.Header.Get("Expect") == ""
}

// withOtherMethods adds an endpoint for each path, which refuses the methods that the path does not have.
func withOtherMethods(endpoints map[string]endpoint) map[string]endpoint {
	methods := map[string][]string{}
	for pattern := range endpoints {
		if method, path, ok := strings.Cut(pattern, " "); method == http.MethodGet {
			methods[path] = append(methods[path], method, http.MethodHead)
		} else if ok {
			methods[path] = append(methods[path], method)
		}
	}
	for path, list := range methods {
		slices.Sort(list)
		allowed := strings.Join(list, ", ")
		endpoints[path] = endpoint{needs: anyToken, domains: true, stream: true, answer: func(c *call) (any, error) {
			c.w.Header().Set("Allow", allowed)
			return nil, Errorf(Usage, "%s takes %s, and not %s", c.URL.Path, allowed, c.Method).withStatus(http.StatusMethodNotAllowed)
		}}
	}
	return endpoints
}
