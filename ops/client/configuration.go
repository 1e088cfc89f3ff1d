package client

// This file has the requests about the settings of one agent. Unlike tables, settings are not replicated.

import (
	"context"
	"net/http"

	"postraft/ops/api"
)

// Configuration says where the agent's settings are.
func (c *Client) Configuration(ctx context.Context) (api.AgentConfiguration, error) {
	return call[api.AgentConfiguration](ctx, c, request{path: apiPath("configuration")})
}

// Reload makes the agent read its settings again. After an error, the previous settings remain in effect.
func (c *Client) Reload(ctx context.Context) error {
	return c.exec(ctx, request{method: http.MethodPost, path: apiPath("reload")})
}
