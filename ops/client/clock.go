package client

import (
	"context"
	"time"

	"postraft/dict"
	"postraft/ops/api"
)

// Clock returns the clock of the cluster, which ends temporary entries and tokens. Each reading is a request within ctx. If the agent does
// not tell the time, the reading is that of this host.
func (c *Client) Clock(ctx context.Context) dict.Clock {
	return clockFunc(func() time.Time {
		// The request that needs the time reports why the agent does not answer.
		header, _ := c.fetchHeader(ctx, request{path: apiPath("tables")})
		now, err := time.Parse(time.RFC3339Nano, header.Get(api.TimeHeader))
		if err != nil {
			return time.Now()
		}
		return now.Local()
	})
}

type clockFunc func() time.Time

func (f clockFunc) Now() time.Time {
	return f()
}
