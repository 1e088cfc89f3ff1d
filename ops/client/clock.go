package client

import (
	"context"
	"io"
	"net/http"
	"time"

	"postraft/dict"
	"postraft/ops/api"
)

// Clock returns the clock of the cluster, which ends temporary entries and tokens. Each reading is a request within ctx. If the agent does
// not tell the time, the reading is that of this host.
func (c *Client) Clock(ctx context.Context) dict.Clock {
	return clockFunc(func() time.Time {
		var header string
		probe := request{
			path:     apiPath("tables"),
			onHeader: func(reply http.Header) { header = reply.Get(api.TimeHeader) },
		}
		// The request that needs the time reports why the agent does not answer.
		c.download(ctx, probe, io.Discard)
		now, err := time.Parse(time.RFC3339Nano, header)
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
