// MQTT.js with MQTT 5.0: see driver.py.

module.exports = (seen) => require('./use_mqttjs.js')(seen, 5);
