//go:build linux

package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"
)

const mqttBroker = "mosquitto" //nolint:misspell // that is its name

// "user root" keeps a broker started by root from switching to a user that may not exist.
const mosquittoConfig = "listener %d 127.0.0.1\nallow_anonymous true\nset_tcp_nodelay true\npersistence false\nlog_type error\nuser root\n"

func startMosquitto(ctx context.Context, r *run) (*server, error) {
	n, err := r.startPeer(ctx, mqttBroker, "mqtt.conf", mosquittoConfig+r.withTLS("certfile %s\nkeyfile %s\n"))
	if err != nil {
		return nil, err
	}
	s := &server{nodes: n, speak: func() protocol { return mqtt{retains: r.day} }, keepAlive: time.Minute}
	if r.day {
		if err := retainAll(address(n[0]).String(), r); err != nil {
			return nil, errors.Join(err, s.stop())
		}
	}
	return s, nil
}

// offline is a state that the ledger does not count.
var offline = bytes.Repeat([]byte{'.'}, payloadSize)

// retainAll gives every user a retained state, so that a login gets first states.
func retainAll(broker string, r *run) error {
	to, err := tls.Dial("tcp", broker, r.tls.client)
	if err != nil {
		return err
	}
	m, c := mqtt{retains: true}, &conn{user: r.users + 1}
	m.open(c)
	for user := range r.users + 1 {
		m.publish(c, user, offline)
	}
	m.ping(c)
	if _, err = to.Write(c.out); err == nil {
		_, err = io.ReadFull(to, make([]byte, 6)) // the answers to the login and to the ping
	}
	return errors.Join(err, to.Close())
}

// mqtt is MQTT 3.1.1 at QoS 0.
type mqtt struct{ retains bool }

// mqttRetained marks a publish that is to be retained, or that a new subscription gets because it was.
const mqttRetained = 1

// The first byte of each type of packet.
const (
	mqttConnect, mqttConnAck, mqttPublish         = 0x10, 0x20, 0x30
	mqttSubscribe, mqttSubAck, mqttPing, mqttPong = 0x82, 0x90, 0xc0, 0xd0
)

func (mqtt) send(c *conn, kind byte, body []byte) {
	c.out = append(binary.AppendUvarint(append(c.out, kind), uint64(len(body))), body...)
}

func mqttString(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

func (m mqtt) open(c *conn) {
	head := append(mqttString(nil, "MQTT"), 4, 2, 0xff, 0xff) // level 4, a clean session, the longest keep-alive
	m.send(c, mqttConnect, mqttString(head, topic(c.user)))
}

func (m mqtt) publish(c *conn, user int, payload []byte) {
	kind := byte(mqttPublish)
	if m.retains {
		kind |= mqttRetained
	}
	m.send(c, kind, append(mqttString(nil, topic(user)), payload...))
}

func (m mqtt) ping(c *conn) { m.send(c, mqttPing, nil) }

func (m mqtt) next(c *conn, in []byte) (int, error) {
	size, n := binary.Uvarint(in[1:])
	end := 1 + n + int(size)
	if n <= 0 || len(in) < end {
		return 0, nil
	}
	switch body := in[1+n : end]; {
	case in[0] == mqttPublish:
		return end, c.receive(c.user, body, c.now)
	case in[0] == mqttPublish|mqttRetained:
		c.confirm(1)
	case in[0] == mqttConnAck && body[1] == 0:
		list := []byte{0, 1} // the packet identifier
		for _, u := range c.watchedBy(c.user) {
			list = append(mqttString(list, topic(u)), 0)
		}
		if c.confirm(1); c.unconfirmed > 0 {
			m.send(c, mqttSubscribe, list)
		}
		if m.retains && c.user < c.users {
			m.publish(c, c.user, offline)
		}
	case in[0] == mqttSubAck && m.retains:
		// The first states confirm the watches.
	case in[0] == mqttSubAck:
		c.confirm(bytes.Count(body[2:], []byte{0}))
	case in[0] == mqttPong:
	default:
		return end, fmt.Errorf("got % x", in[:end])
	}
	return end, nil
}
