package client

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"postraft/ops/api"
)

// This file deals with what a reverse proxy or load balancer in front of the agents may do to a request.

// maxRedirects limits the redirects that a read follows.
const maxRedirects = 10

// checkRedirect is the redirect policy of a remote client. Package http would turn a redirected change
// into a GET, whose success would look like that of the change. It would also send the token without TLS.
func checkRedirect(next *http.Request, previous []*http.Request) error {
	if previous[0].Method != http.MethodGet || next.URL.Scheme != "https" || len(previous) >= maxRedirects {
		return http.ErrUseLastResponse
	}
	return nil
}

// isGatewayError reports whether a proxy sends this status when it gets no reply from any agent.
func isGatewayError(status int) bool {
	return status == http.StatusBadGateway || status == http.StatusServiceUnavailable || status == http.StatusGatewayTimeout
}

// foreignReplyError explains a reply without api.VersionHeader, which the API has not produced.
func (c *Client) foreignReplyError(req request, resp *http.Response) error {
	status := strings.TrimSpace(strconv.Itoa(resp.StatusCode) + " " + http.StatusText(resp.StatusCode))
	switch {
	case resp.StatusCode >= http.StatusInternalServerError:
		// The proxy may have passed the request on before it lost the agent.
		kind := api.UnknownOutcome
		if req.effect == readsOnly {
			kind = api.NoAgent
		}
		return api.Errorf(kind, "the proxy at %s got no reply from an agent: %s", c.address, status).
			Advise("check that the agents are running, and see the error log of the proxy")
	case resp.StatusCode == http.StatusRequestEntityTooLarge:
		return api.Errorf(api.Usage, "the proxy at %s refuses a request of this size: %s", c.address, status).
			Advise("raise its limit, which is client_max_body_size in nginx")
	case resp.StatusCode == http.StatusRequestURITooLong, resp.StatusCode == http.StatusRequestHeaderFieldsTooLarge:
		return api.Errorf(api.Usage, "%s refuses a URL of this length: %s", c.address, status).
			Advise("use a shorter key or search text")
	case resp.StatusCode == http.StatusTooManyRequests:
		return api.Errorf(api.Retry, "the proxy at %s limits the rate of requests: %s", c.address, status).
			Advise("try again later")
	default:
		return api.Errorf(api.NoAgent, "the reply from %s does not come from postraft's API: %s", c.address, status).
			Advise("check the URL, including its path, and the configuration of any proxy there")
	}
}

// entryPath returns the path of an entry. If a proxy could alter the key by normalizing the path, as
// it does with "a//b" and "..", entryPath puts the key into query instead.
func entryPath(table string, key []byte, query url.Values) string {
	text := string(key)
	if strings.Contains(text, "/") || text == "." || text == ".." {
		query.Set("key", text)
		text = ""
	}
	return apiPath("tables", table, "entries", text)
}
