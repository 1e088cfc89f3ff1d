package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/api"
	"postraft/ops/host/loginuser"
)

const (
	// defaultRestartWait applies if Client.RestartWait is zero.
	defaultRestartWait = 5 * time.Second

	// retryInterval is the pause between two attempts to reach the agent.
	retryInterval = 50 * time.Millisecond

	// maxRemoteRetryInterval limits that pause for a remote agent. There it doubles with each attempt,
	// because a proxy logs every failure.
	maxRemoteRetryInterval = time.Second

	// recentShutdown is how long after removing its socket an agent is expected to return.
	recentShutdown = time.Minute
)

// sendWithRetry sends a request and returns the agent's reply, whatever its status. It repeats the request
// after connection errors for as long as that is safe and the agent may be restarting.
func (c *Client) sendWithRetry(ctx context.Context, req request) (*http.Response, error) {
	start := time.Now()
	giveUpAt := start.Add(min(c.timeout, cmp.Or(c.RestartWait, defaultRestartWait)))
	interval := retryInterval
	for {
		elapsed := time.Since(start).Truncate(time.Millisecond)
		resp, retryable, err := c.sendOnce(ctx, req, c.timeout-elapsed)
		if err == nil {
			return resp, nil
		}
		outOfTime := ctx.Err() != nil || time.Until(giveUpAt) <= interval
		if !retryable || req.noRetry || outOfTime {
			return nil, err
		}
		wait.Sleep(ctx, interval)
		if c.token != "" {
			interval = min(2*interval, maxRemoteRetryInterval)
		}
	}
}

// sendOnce makes one attempt, for which the agent gets the given timeout. After an error, retryable
// reports whether another attempt is both safe and promising.
func (c *Client) sendOnce(ctx context.Context, req request, timeout time.Duration) (resp *http.Response, retryable bool, err error) {
	body := &trackedBody{source: req.upload}
	if req.upload == nil {
		body.source = bytes.NewReader(req.body)
	}
	httpReq, err := c.newHTTPRequest(ctx, req, body, timeout)
	if err != nil {
		return nil, false, api.Errorf(api.Usage, "%v", err)
	}
	resp, err = c.http.Do(httpReq)
	if err == nil {
		if resp.Header.Get(api.VersionHeader) != "" {
			return resp, false, nil
		}
		resp.Body.Close()
		repeatable := req.effect == readsOnly && req.upload == nil && isGatewayError(resp.StatusCode)
		return nil, repeatable, c.foreignReplyError(req, resp)
	}

	if certErr, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return nil, false, c.certificateError(certErr)
	}
	accepted := body.seal()
	if opErr, ok := errors.AsType[*net.OpError](err); ok && opErr.Op == "dial" {
		return nil, c.mayBeRestarting(opErr), c.dialError(opErr)
	}
	repeatableRead := req.effect == readsOnly && req.upload == nil
	unacceptedWrite := req.method != "" && !accepted
	return nil, repeatableRead || unacceptedWrite, c.brokenConnectionError(ctx, req.effect, accepted)
}

func (c *Client) newHTTPRequest(ctx context.Context, req request, body io.ReadCloser, timeout time.Duration) (*http.Request, error) {
	query := url.Values{}
	maps.Copy(query, req.query)
	if c.Local {
		query.Set("local", "")
	}
	httpReq, err := http.NewRequestWithContext(ctx, req.method, c.baseURL+req.path, nil)
	if err != nil {
		return nil, err
	}
	httpReq.URL.RawQuery = query.Encode()

	if req.method != "" {
		// The agent asks for the body at the moment it accepts the request.
		httpReq.Body = body
		httpReq.TransferEncoding = []string{"chunked"}
		httpReq.Header.Set("Expect", "100-continue")
	}
	timeout = max(timeout, time.Millisecond)
	if req.noTimeout {
		timeout = 0
	}
	httpReq.Header.Set(api.TimeoutHeader, timeout.String())
	if req.ifMatch != "" {
		httpReq.Header.Set("If-Match", req.ifMatch)
	}
	if req.mediaType != "" {
		httpReq.Header.Set("Accept", req.mediaType)
		httpReq.Header.Set("Content-Type", req.mediaType)
	}
	if c.token != "" {
		httpReq.Header.Set("Authorization", "Bearer "+c.token)
	}
	// The sandbox of the agent's systemd unit hides this process from it.
	if c.baseURL == socketBaseURL && req.effect != readsOnly {
		httpReq.Header.Set(api.UserHeader, loginuser.Of(os.Getpid(), os.Geteuid(), c.SudoUser))
	}
	return httpReq, nil
}

// mayBeRestarting reports whether an unreachable agent will probably be back soon. An agent that was
// killed leaves its socket behind. One that stops cleanly removes it, which updates the modification
// time of the directory.
func (c *Client) mayBeRestarting(dialErr error) bool {
	if errors.Is(dialErr, syscall.ECONNREFUSED) {
		return true
	}
	if !errors.Is(dialErr, fs.ErrNotExist) {
		return false
	}
	dir, err := os.Stat(filepath.Dir(c.address))
	return err == nil && time.Since(dir.ModTime()) < recentShutdown
}

func (c *Client) certificateError(err *tls.CertificateVerificationError) error {
	fingerprint := api.Fingerprint(err.UnverifiedCertificates[0].Raw)
	why := err.Err.Error()
	if _, isUnknown := errors.AsType[x509.UnknownAuthorityError](err.Err); isUnknown {
		why = "no CA that this host trusts has signed it"
	}
	return api.Errorf(api.Config, "the certificate of %s is not accepted: %v", c.address, err.Err).
		WithCause("the certificate of %s is not accepted (%s)", c.address, why).
		Advise("if postraft status --verbose on that host shows it, add: --api-fingerprint %s", fingerprint)
}

func (c *Client) dialError(err *net.OpError) error {
	switch {
	case c.token != "":
		return api.Errorf(api.NoAgent, "cannot reach an agent at %s: %v", c.address, err.Err).
			WithCause("no agent answers at %s (%v)", c.address, err.Err).
			Advise("check the api setting in its postraft.cf")
	case errors.Is(err, fs.ErrPermission):
		return api.Errorf(api.Denied, "%s: permission denied", c.address).
			WithCause("this user may not access %s", c.address).
			Advise("run it as root or as the user of the agent")
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return noAgentError(c.address)
	default:
		return api.Errorf(api.NoAgent, "no agent at %s: %v", c.address, err.Err).
			Advise("choose another with --run-dir")
	}
}

// brokenConnectionError explains a connection that ended before the reply was complete. accepted
// says whether the agent may have carried out the request.
func (c *Client) brokenConnectionError(ctx context.Context, effect effect, accepted bool) error {
	text := "the agent closed the connection"
	cause := text
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		text = fmt.Sprintf("the agent did not respond within %v", c.timeout)
		cause = text
	} else if ctx.Err() != nil {
		text = "interrupted"
		cause = "the command was interrupted"
	}

	if effect != readsOnly && accepted {
		return api.Errorf(api.UnknownOutcome, "%s", text).WithCause("%s", cause)
	}
	broken := api.Errorf(api.Retry, "%s", text).WithCause("%s", cause).Advise("see: postraft status")
	if effect != readsOnly {
		broken.Text += "; nothing was changed"
	}
	return broken
}
