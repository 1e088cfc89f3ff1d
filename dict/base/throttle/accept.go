package throttle

import (
	"context"
	"errors"
	"net"
	"time"

	"postraft/dict/base/wait"
)

const (
	minAcceptPause = 100 * time.Millisecond
	maxAcceptPause = time.Second
)

// Accept calls serve with one connection of ln after the other. When ctx ends, Accept closes ln and returns nil. It returns an
// error only if somebody else has closed ln.
//
// Other errors most likely mean that the process has no free descriptor. Accept then calls failed, and pauses.
func Accept(ctx context.Context, ln net.Listener, serve func(net.Conn), failed func(error)) error {
	defer ln.Close()
	defer context.AfterFunc(ctx, func() { ln.Close() })()
	for pause := minAcceptPause; ; {
		conn, err := ln.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				conn.Close()
			}
			return nil
		case err == nil:
			serve(conn)
			pause = minAcceptPause
		case errors.Is(err, net.ErrClosed):
			return err
		default:
			failed(err)
			wait.Sleep(ctx, pause)
			pause = min(2*pause, maxAcceptPause)
		}
	}
}
