package stock

import (
	"context"
	"io"
)

// AwaitReload returns when Postfix has been reloaded or stopped, or when ctx ends. It keeps an idle connection to Postfix's proxymap(8),
// whose processes exit at a reload. They also exit when a table's file has been rebuilt, which AwaitReload cannot tell apart.
//
// If it cannot connect, it only waits for ctx.
func AwaitReload(ctx context.Context, service Forwarder) {
	client, canDial := service.(*Client)
	if !canDial {
		<-ctx.Done()
		return
	}
	idle, err := client.Dial(ctx)
	if err != nil {
		<-ctx.Done()
		return
	}
	defer idle.Close()
	stop := context.AfterFunc(ctx, func() { idle.Close() })
	defer stop()
	_, _ = io.Copy(io.Discard, idle) // An error means the same as the end of the stream.
}
