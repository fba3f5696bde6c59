package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
)

// paho.golang, which speaks MQTT 5.0. Its Publish waits for the acknowledgement.
type paho5 struct {
	client    *paho.Client
	qos       byte
	isClosing atomic.Bool
}

func (it *paho5) connect(address string, config *tls.Config, acknowledged bool) error {
	connection := must(net.Dial("tcp", address))
	if config != nil {
		connection = packets.NewThreadSafeConn(tls.Client(connection, config))
	}
	if acknowledged {
		it.qos = 1
	}
	take := func(received paho.PublishReceived) (bool, error) {
		bodies <- received.Packet.Payload
		return true, nil
	}
	it.client = paho.NewClient(paho.ClientConfig{
		Conn:               connection,
		OnPublishReceived:  []func(paho.PublishReceived) (bool, error){take},
		OnClientError:      it.fail,
		OnServerDisconnect: func(packet *paho.Disconnect) { cut(fmt.Errorf("DISCONNECT %d", packet.ReasonCode)) },
	})
	_, err := it.client.Connect(context.Background(), &paho.Connect{CleanStart: true, KeepAlive: 30})
	return err
}

func (it *paho5) publish(address string, body []byte) func() error {
	answer, err := it.client.Publish(context.Background(), &paho.Publish{Topic: address, QoS: it.qos, Payload: body})
	if err != nil && answer != nil && answer.Properties != nil {
		err = fmt.Errorf("%w: %s", err, answer.Properties.ReasonString)
	}
	return func() error { return err }
}

func (it *paho5) subscribe(address string) error {
	topics := []paho.SubscribeOptions{{Topic: address, QoS: it.qos}}
	_, err := it.client.Subscribe(context.Background(), &paho.Subscribe{Subscriptions: topics})
	return err
}

func (it *paho5) sync() error {
	_, err := it.client.Unsubscribe(context.Background(), &paho.Unsubscribe{Topics: []string{"sync"}})
	return err
}

// The library reports the end of its last read as an error, even after its own DISCONNECT.
func (it *paho5) fail(err error) {
	isEnd := errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed)
	if !it.isClosing.Load() || !isEnd {
		cut(err)
	}
}

func (it *paho5) close() error {
	it.isClosing.Store(true)
	return it.client.Disconnect(&paho.Disconnect{})
}
