package client

import (
	"context"
	"net/http"
	"net/url"

	"postraft/ops/api"
)

// Ban bans a key or a network on behalf of a jail. The agent folds the key.
func (c *Client) Ban(ctx context.Context, table string, key []byte, ban api.BanRequest) (api.BanReply, error) {
	req := banRequest(apiPath("tables", table, "ban"), key)
	req.document = ban
	return call[api.BanReply](ctx, c, req)
}

// Unban lifts the bans of a jail or a host on one key, or on all keys if key is nil. The agent folds the key.
func (c *Client) Unban(ctx context.Context, table string, key []byte, unban api.UnbanRequest) (api.BanReply, error) {
	req := banRequest(apiPath("tables", table, "unban"), key)
	req.document = unban
	return call[api.BanReply](ctx, c, req)
}

func banRequest(path string, key []byte) request {
	query := url.Values{}
	if key != nil {
		query.Set("key", string(key))
	}
	return request{
		method: http.MethodPost,
		path:   path,
		query:  query,
		effect: changesTables,
	}
}
