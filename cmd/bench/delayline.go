package main

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cmd/internal/kit"
)

// A delayLine passes TCP connections on with a delay in each direction, as a long cable would. It does not limit their bandwidth.
type delayLine struct {
	oneWay atomic.Int64 // a time.Duration
}

func (l *delayLine) setRoundTrip(roundTrip time.Duration) {
	l.oneWay.Store(int64(roundTrip / 2))
}

// forward passes the connections to one address on to another, until the scenario ends.
func (l *delayLine) forward(b *bench, address, target string) {
	listener, err := net.Listen("tcp", address)
	kit.Must(b, err)
	kit.ServeConns(b, listener, func(client net.Conn) { l.serve(client, target) })
}

// serve passes one connection on. Its errors reach the client as a closed connection.
func (l *delayLine) serve(client net.Conn, target string) {
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	requestsCh := make(chan segment, segmentsInFlight)
	repliesCh := make(chan segment, segmentsInFlight)
	var copying sync.WaitGroup
	copying.Go(func() { l.receive(client, requestsCh) })
	copying.Go(func() { deliver(requestsCh, server) })
	copying.Go(func() { l.receive(server, repliesCh) })
	copying.Go(func() { deliver(repliesCh, client) })
	copying.Wait()
}

const segmentsInFlight = 1024

// A segment is the data of one read.
type segment struct {
	data []byte
	due  time.Time
}

// receive reads segments until the connection ends, and then closes the channel.
func (l *delayLine) receive(from net.Conn, segmentsCh chan<- segment) {
	defer close(segmentsCh)
	buffer := make([]byte, 64<<10)
	for {
		size, err := from.Read(buffer)
		if err != nil {
			return
		}
		segmentsCh <- segment{data: bytes.Clone(buffer[:size]), due: time.Now().Add(time.Duration(l.oneWay.Load()))}
	}
}

// deliver writes each segment when it is due, and then closes the connection. The reader of that connection notices if it breaks earlier.
func deliver(segmentsCh <-chan segment, to net.Conn) {
	defer to.Close()
	for s := range segmentsCh {
		time.Sleep(time.Until(s.due))
		to.Write(s.data)
	}
}
