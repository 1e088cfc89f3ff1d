package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/keyring"
)

// Status returns what the agent reports about itself and its node. It needs no leader.
func (c *Client) Status(ctx context.Context) (api.Status, error) {
	return call[api.Status](ctx, c, request{path: apiPath("status")})
}

// Members lists the members of the cluster, sorted by name.
func (c *Client) Members(ctx context.Context) ([]cluster.Member, error) {
	return call[[]cluster.Member](ctx, c, request{path: apiPath("members")})
}

// MembersAt is like Members, but gives each member up to half a second to apply a raft index and
// to write its mirrors. The result shows which of them have done so.
func (c *Client) MembersAt(ctx context.Context, index uint64) ([]cluster.Member, error) {
	query := url.Values{"wait_index": {strconv.FormatUint(index, 10)}}
	return call[[]cluster.Member](ctx, c, request{path: apiPath("members"), query: query})
}

// Join makes the node join the cluster whose members have the given gossip addresses. One
// reachable member is enough.
func (c *Client) Join(ctx context.Context, addresses []string) error {
	return c.exec(ctx, request{
		method: http.MethodPost,
		path:   apiPath("join"),
		query:  url.Values{"address": addresses},
		effect: changesCluster,
	})
}

// Leave permanently removes the node from its cluster. Its agent then stops.
func (c *Client) Leave(ctx context.Context) error {
	return c.exec(ctx, request{
		method: http.MethodPost,
		path:   apiPath("leave"),
		effect: changesCluster,
	})
}

// Remove removes a member that is permanently down from the cluster.
func (c *Client) Remove(ctx context.Context, name string) error {
	return c.exec(ctx, request{
		method: http.MethodDelete,
		path:   apiPath("members", name),
		effect: changesCluster,
	})
}

// TransferLeader transfers the leadership to the named voter, or to any other voter if name is empty.
func (c *Client) TransferLeader(ctx context.Context, name string) error {
	return c.exec(ctx, request{
		method: http.MethodPost,
		path:   apiPath("leader"),
		query:  url.Values{"name": {name}},
		effect: changesCluster,
	})
}

// Keyring makes every member perform an action on its cluster secrets, and returns the secrets that
// each has afterwards. The action is keyring.List, Reload, Use or Remove. The last two apply to the
// secret with the given fingerprint.
func (c *Client) Keyring(ctx context.Context, action, fingerprint string) ([]keyring.Member, error) {
	return call[[]keyring.Member](ctx, c, request{
		method: http.MethodPost,
		path:   apiPath("keyring"),
		query:  url.Values{"do": {action}, "fingerprint": {fingerprint}},
		effect: changesCluster,
	})
}

// Tokens lists the tokens that the caller may manage. The list contains no secrets.
func (c *Client) Tokens(ctx context.Context) ([]api.Token, error) {
	return call[[]api.Token](ctx, c, request{path: apiPath("tokens")})
}

// CreateToken creates a token and returns its secret, which cannot be retrieved later.
func (c *Client) CreateToken(ctx context.Context, token api.Token) (string, error) {
	req := request{
		method:   http.MethodPost,
		path:     apiPath("tokens"),
		effect:   changesTables,
		document: token,
	}
	return call[string](ctx, c, req)
}

// EditToken changes the rights of a token, and returns it as it is then.
func (c *Client) EditToken(ctx context.Context, name string, change api.TokenChange) (api.Token, error) {
	req := request{
		method:   http.MethodPatch,
		path:     apiPath("tokens", name),
		effect:   changesTables,
		document: change,
	}
	return call[api.Token](ctx, c, req)
}

// RevokeToken invalidates a token on all nodes.
func (c *Client) RevokeToken(ctx context.Context, name string) error {
	return c.exec(ctx, request{
		method: http.MethodDelete,
		path:   apiPath("tokens", name),
		effect: changesTables,
	})
}

// CheckFileAccess asks the agent to open some files on its host. It returns the reason for each that the agent cannot open, by table.
func (c *Client) CheckFileAccess(ctx context.Context, files []api.AdoptedFile) (map[string]string, error) {
	req := request{method: http.MethodPost, path: apiPath("adopted", "access"), document: files}
	return call[map[string]string](ctx, c, req)
}

// RecordAdoptedFiles makes the agent merge the edits of the files. For each file that the agent
// cannot see, it returns the reason under the name of the table.
func (c *Client) RecordAdoptedFiles(ctx context.Context, files []api.AdoptedFile) (map[string]string, error) {
	req := request{method: http.MethodPost, path: apiPath("adopted"), document: files}
	return call[map[string]string](ctx, c, req)
}

// MergeFiles waits until the agent has merged the edits of migrated files, and reports what has become of them. It can also force or
// discard a version that is held.
func (c *Client) MergeFiles(ctx context.Context, merge api.MergeRequest) ([]api.FileMerge, error) {
	req := request{method: http.MethodPost, path: apiPath("adopted", "merge"), document: merge}
	return call[[]api.FileMerge](ctx, c, req)
}
