<?php
// rabbitmq-c, through PHP's extension amqp.

final class Library
{
    private AMQPConnection $connection;
    private AMQPChannel $channel;
    private bool $acknowledged;

    public function connect(string $host, int $port, ?string $ca, bool $acknowledged): void
    {
        // The extension could only compare the certificate with the IP address.
        $tls = $ca ? ['cacert' => $ca, 'verify' => false] : [];
        $this->connection = new AMQPConnection(['host' => $host, 'port' => $port] + $tls);
        $this->connection->connect();
        $this->channel = new AMQPChannel($this->connection);
        $this->acknowledged = $acknowledged;
        if ($acknowledged) {
            $this->channel->confirmSelect();
            $this->channel->setConfirmCallback(fn () => false, fn () => throw new UnexpectedValueException('nack'));
        }
    }

    public function send(string $address, string $text, int $size): void
    {
        (new AMQPExchange($this->channel))->publish(str_pad($text, $size, 'x'), $address);
        if ($this->acknowledged) {
            $this->channel->waitForConfirm();
        }
    }

    public function sync(): void
    {
        $this->channel->setPrefetchCount(3);
    }

    /** Gets one message without an acknowledgement. */
    public function take(string $address): array
    {
        $queue = new AMQPQueue($this->channel);
        $queue->setName($address);
        $message = $queue->get(AMQP_AUTOACK);
        return $message ? [substr($message->getBody(), 0, 20)] : [];
    }

    public function close(): void
    {
        $this->channel->close();
        $this->connection->disconnect();
    }
}
