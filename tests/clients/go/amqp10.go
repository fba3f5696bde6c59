package main

import (
	"context"
	"crypto/tls"
	"time"

	amqp "github.com/Azure/go-amqp"
)

// go-amqp. Each address gets a session of its own at its first use.
type amqp10 struct {
	connection *amqp.Conn
	senders    map[string]*amqp.Sender
}

func (it *amqp10) connect(address string, config *tls.Config, _ bool) (err error) {
	scheme := "amqp://"
	if config != nil {
		scheme = "amqps://"
	}
	options := &amqp.ConnOptions{TLSConfig: config, SASLType: amqp.SASLTypeAnonymous()}
	it.connection, err = amqp.Dial(context.Background(), scheme+address, options)
	it.senders = map[string]*amqp.Sender{}
	return err
}

// beginWithin asks for a session, and gives up after this time.
func (it *amqp10) beginWithin(deadline time.Duration) error {
	limited, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	_, err := it.connection.NewSession(limited, nil)
	return err
}

func (it *amqp10) send(address string, body []byte) error {
	if it.senders[address] == nil {
		session, err := it.connection.NewSession(context.Background(), nil)
		if err != nil {
			return err
		}
		if it.senders[address], err = session.NewSender(context.Background(), address, nil); err != nil {
			return err
		}
	}
	return it.senders[address].Send(context.Background(), amqp.NewMessage(body), nil)
}

func (it *amqp10) publish(address string, body []byte) func() error {
	err := it.send(address, body)
	return func() error { return err }
}

func (it *amqp10) subscribe(address string) error {
	session := must(it.connection.NewSession(context.Background(), nil))
	receiver := must(session.NewReceiver(context.Background(), address, nil))
	go func() {
		for {
			message, err := receiver.Receive(context.Background(), nil)
			if err != nil {
				cut(err)
				return
			}
			bodies <- message.GetData()
			report(receiver.AcceptMessage(context.Background(), message))
		}
	}()
	return nil
}

func (it *amqp10) sync() error {
	return it.beginWithin(time.Minute)
}

func (it *amqp10) close() error {
	return it.connection.Close()
}
