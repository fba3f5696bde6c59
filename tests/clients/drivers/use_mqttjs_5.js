// MQTT.js with MQTT 5.0: see driver.py.

module.exports = (seen, options) => require('./use_mqttjs.js')(seen, { protocolVersion: 5, ...options });
