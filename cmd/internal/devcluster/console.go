package devcluster

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"time"

	"postraft/ops/api"
	"postraft/ops/client"
)

const (
	// tokenName is the token with which the login link logs in.
	tokenName = "demo"

	headerTimeout = 5 * time.Second

	// See dialAgent.
	quickDialTimeout   = time.Second
	patientDialTimeout = 10 * time.Second
)

// A console serves the agents' web console over plain HTTP on the loopback interface.
//
// The agents serve it only over HTTPS, with self-signed certificates that a browser would warn about. Forwarding also keeps the
// console available when a node is killed. The console grants no rights itself: the agents authenticate every request.
type console struct {
	loginLink string

	loginKey string // the secret part of loginLink, which exists only in this process
	token    string

	// cookiePrefix precedes the names of the agents' cookies in the browser, which would accept the original names only over
	// HTTPS. It includes the port, because browsers share cookies between the ports of a host.
	cookiePrefix string

	nodes  []*Node
	proxy  http.Handler
	server *http.Server
	doneCh chan struct{} // closed when the server has stopped
}

// startConsole creates a new token and starts serving. The caller must call close.
func startConsole(ctx context.Context, address string, nodes []*Node) (*console, error) {
	token, err := replaceToken(ctx, nodes[0].client(startTimeout))
	if err != nil {
		return nil, fmt.Errorf("create the token for the console: %w", err)
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, api.Errorf(api.Config, "start the console: %v", err)
	}
	_, port, _ := net.SplitHostPort(address)

	c := &console{
		loginKey:     rand.Text(),
		token:        token,
		cookiePrefix: "postraft-dev-" + port + "-",
		nodes:        nodes,
		doneCh:       make(chan struct{}),
	}
	c.loginLink = fmt.Sprintf("http://%s/demo/%s", address, c.loginKey)
	c.proxy = c.newProxy()

	mux := http.NewServeMux()
	mux.HandleFunc("GET /demo/{key}", c.logIn)
	mux.Handle("/", c.proxy)
	c.server = &http.Server{
		Handler:           mux,
		ReadHeaderTimeout: headerTimeout,
	}
	go func() {
		defer close(c.doneCh)
		c.server.Serve(listener) // returns when close is called
	}()
	return c, nil
}

// replaceToken revokes the token of an earlier run, which ends its browser sessions, and returns the secret of a new one.
func replaceToken(ctx context.Context, agent *client.Client) (string, error) {
	err := agent.RevokeToken(ctx, tokenName)
	if err != nil && !api.HasKind(err, api.NotFound) {
		return "", err
	}
	return agent.CreateToken(ctx, api.Token{
		Name:  tokenName,
		Write: true,
		Admin: true,
	})
}

func (c *console) close() {
	c.server.Close()
	<-c.doneCh
}

// logIn handles the login link. It submits the token to an agent's login form on behalf of the browser.
func (c *console) logIn(w http.ResponseWriter, r *http.Request) {
	if subtle.ConstantTimeCompare([]byte(r.PathValue("key")), []byte(c.loginKey)) != 1 {
		http.Error(w, "This link is not valid. Each run of the demo prints a new one.", http.StatusForbidden)
		return
	}
	form := url.Values{"token": {c.token}}
	login, err := http.NewRequestWithContext(r.Context(), http.MethodPost, "/login", strings.NewReader(form.Encode()))
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	login.Host = r.Host
	login.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	c.proxy.ServeHTTP(w, login)
}

func (c *console) newProxy() http.Handler {
	return &httputil.ReverseProxy{
		Transport: &http.Transport{
			DialTLSContext:    c.dialAgent,
			DisableKeepAlives: true,
		},
		Rewrite:        c.rewriteRequest,
		ModifyResponse: c.rewriteResponse,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, "No node of the demo cluster responds:\n"+err.Error(), http.StatusBadGateway)
		},
	}
}

// rewriteRequest passes on only the cookies of this demo, under their original names. It keeps the Host header, which the agent
// compares with the origin of a form.
func (c *console) rewriteRequest(r *httputil.ProxyRequest) {
	r.Out.URL.Scheme = "https"
	r.Out.URL.Host = "agent" // dialAgent ignores it
	r.Out.Header.Del("Cookie")
	for _, cookie := range r.In.Cookies() {
		name, isOwn := strings.CutPrefix(cookie.Name, c.cookiePrefix)
		if isOwn {
			cookie.Name = name
			r.Out.AddCookie(cookie)
		}
	}
}

// rewriteResponse makes the agent's redirects and cookies usable in the browser, which uses plain HTTP. It does not interpret
// the values of the cookies.
func (c *console) rewriteResponse(response *http.Response) error {
	// A location is relative to the agent's URL, which for the login link is not the one that the browser has requested.
	location, err := response.Location()
	if err == nil {
		response.Header.Set("Location", location.RequestURI())
	}

	cookies := response.Cookies()
	response.Header.Del("Set-Cookie")
	for _, cookie := range cookies {
		cookie.Name = c.cookiePrefix + cookie.Name
		cookie.Secure = false
		cookie.SameSite = http.SameSiteLaxMode // a strict cookie is not sent if the link is clicked in a web-based terminal
		response.Header.Add("Set-Cookie", cookie.String())
	}
	return nil
}

// dialAgent connects to the HTTPS API of the first node that responds. A paused node is skipped quickly. If all are that slow, the host
// is overloaded, and they get more time.
func (c *console) dialAgent(ctx context.Context, _, _ string) (net.Conn, error) {
	conn, err := c.dialAnyWithin(ctx, quickDialTimeout)
	if err == nil {
		return conn, nil
	}
	return c.dialAnyWithin(ctx, patientDialTimeout)
}

// dialAnyWithin tries the nodes in turn, each with the given timeout.
func (c *console) dialAnyWithin(ctx context.Context, timeout time.Duration) (net.Conn, error) {
	var failures []error
	for _, node := range c.nodes {
		conn, err := node.dialAPI(ctx, timeout)
		if err == nil {
			return conn, nil
		}
		failures = append(failures, fmt.Errorf("%s: %w", node.Name, err))
	}
	return nil, errors.Join(failures...)
}

// dialAPI connects to the node's HTTPS API. It accepts only the certificate that the node reports on its admin socket.
func (n *Node) dialAPI(ctx context.Context, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// Connecting first fails at once for a dead node, whereas the client would wait for its restart.
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "tcp", n.apiAddress)
	if err != nil {
		return nil, err
	}
	status, err := n.client(timeout).Status(ctx)
	if err != nil {
		conn.Close()
		return nil, err
	}
	tlsConn := tls.Client(conn, client.TLSConfig(status.APIFingerprint))
	if err := tlsConn.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return tlsConn, nil
}
