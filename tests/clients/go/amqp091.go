package main

import (
	"crypto/tls"
	"errors"

	amqp "github.com/rabbitmq/amqp091-go"
)

// amqp091-go. It reads confirms with NotifyPublish, as gocloud and Watermill do.
type amqp091 struct {
	connection *amqp.Connection
	channel    *amqp.Channel
	confirms   chan amqp.Confirmation
}

func (it *amqp091) connect(address string, config *tls.Config, acknowledged bool) error {
	scheme := "amqp://"
	if config != nil {
		scheme = "amqps://"
	}
	it.connection = must(amqp.DialTLS(scheme+address, config))
	it.channel = must(it.connection.Channel())
	closes := it.channel.NotifyClose(make(chan *amqp.Error, 1))
	go func() {
		for err := range closes {
			cut(err)
		}
	}()
	if !acknowledged {
		return nil
	}
	it.confirms = it.channel.NotifyPublish(make(chan amqp.Confirmation, 100))
	return it.channel.Confirm(false)
}

func (it *amqp091) publish(address string, body []byte) func() error {
	err := it.channel.Publish("", address, false, false, amqp.Publishing{Body: body, DeliveryMode: amqp.Persistent})
	return func() error {
		if err == nil && it.confirms != nil && !(<-it.confirms).Ack {
			return errors.New("not confirmed")
		}
		return err
	}
}

func (it *amqp091) subscribe(address string) error {
	deliveries, err := it.channel.Consume(address, "", true, false, false, false, nil)
	go func() {
		for delivery := range deliveries {
			bodies <- delivery.Body
		}
	}()
	return err
}

func (it *amqp091) sync() error {
	return it.channel.ExchangeDeclarePassive("amq.direct", "direct", true, false, false, false, nil)
}

func (it *amqp091) close() error {
	return it.connection.Close()
}
