<?php
// php-amqplib, which is written in PHP.

require 'PhpAmqpLib/autoload.php';

use PhpAmqpLib\Connection\AMQPSSLConnection;
use PhpAmqpLib\Connection\AMQPStreamConnection;
use PhpAmqpLib\Exception\AMQPTimeoutException;
use PhpAmqpLib\Message\AMQPMessage;

final class Library
{
    private $connection;
    private $channel;
    private bool $acknowledged;
    private array $bodies = [];
    private array $unacknowledged = [];

    public function connect(string $host, int $port, ?string $ca, bool $acknowledged): void
    {
        $this->connection = $ca
            ? new AMQPSSLConnection($host, $port, 'guest', 'guest', '/', ['cafile' => $ca, 'peer_name' => 'localhost'])
            : new AMQPStreamConnection($host, $port, 'guest', 'guest');
        $this->channel = $this->connection->channel();
        $this->acknowledged = $acknowledged;
        if ($acknowledged) {
            $this->channel->confirm_select();
        }
    }

    public function send(string $address, string $text, int $size): void
    {
        $this->channel->basic_publish(new AMQPMessage(str_pad($text, $size, 'x')), '', $address);
        if ($this->acknowledged) {
            $this->channel->wait_for_pending_acks();
        }
    }

    public function sync(): void
    {
        $this->channel->exchange_declare('amq.direct', 'direct', true);
    }

    public function subscribe(string $address, int $prefetch): void
    {
        $this->channel->basic_qos(0, $prefetch, false);
        $this->channel->basic_consume($address, '', false, !$prefetch, false, false, function ($message) {
            $this->unacknowledged[] = $message;
            $this->bodies[] = substr($message->body, 0, 20);
        });
    }

    public function receive(int $count, float $seconds): array
    {
        try {
            while (count($this->bodies) < $count) {
                $this->channel->wait(null, false, $seconds);
            }
        } catch (AMQPTimeoutException) {
            // No further message has arrived.
        }
        return array_splice($this->bodies, 0, $count);
    }

    public function ack(): void
    {
        array_shift($this->unacknowledged)->ack();
    }

    public function poll(string $address): void
    {
        $this->channel->basic_get($address);
    }

    public function begin(): void
    {
        $this->channel->tx_select();
    }

    public function commit(): void
    {
        $this->channel->tx_commit();
    }

    public function close(): void
    {
        $this->connection->close();
    }
}
