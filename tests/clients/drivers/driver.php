<?php
// Runs a library for the yardstick: driver.php MODULE. driver.py describes the commands.

require __DIR__ . "/use_$argv[1].php";

$library = new Library();
while ($line = fgets(STDIN)) {
    $arguments = json_decode($line);
    $name = array_shift($arguments);
    $answer = ['value' => null, 'errors' => [], 'cut' => false];
    try {
        $answer['value'] = $library->$name(...$arguments);
    } catch (Exception $error) {
        // A library raises only if its channel or its connection has ended. An adaptor also does for a nack.
        $answer = ['errors' => [$error->getMessage()], 'cut' => $error->getMessage() !== 'nack'] + $answer;
    }
    echo json_encode($answer), "\n";
}
