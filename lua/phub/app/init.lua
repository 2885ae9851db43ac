-- The application layer: exactly-once execution, actors, the gateway and their libraries.
--
-- This file only shows that the layer is installed: see phub.internal.application_layer.
return true
